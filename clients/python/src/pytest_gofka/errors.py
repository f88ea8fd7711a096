"""The exception of this package, and its last deadline."""

#: Seconds after which a command or a request counts as hung.
HANG_LIMIT = 300.0


class GofkaDevError(Exception):
    """Gofka did not start, refused a request, or a wait has timed out. The message says why."""
