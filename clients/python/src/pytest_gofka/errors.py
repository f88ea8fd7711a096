"""The exception of this package."""


class GofkaDevError(Exception):
    """Gofka did not start, refused a request, or a wait has timed out. The message says why."""
