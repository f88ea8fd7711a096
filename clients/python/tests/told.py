"""What an `AdminClient` tells of a group, as JSON: `told.py HOST:PORT GROUP`.

For `compat-tests/tests/operations/command_line/group_types.rs`, which has members of Kafka Streams.
"""

from __future__ import annotations

import json
import sys

from gofka import AdminClient, Tasks


def main(bootstrap: str, name: str) -> None:
    with AdminClient(bootstrap) as admin:
        group = admin.describe_group(name)
        assert admin.group_types()[name] == group.type and name in admin.groups(group.type)
        lag = {f"{topic}-{index}": records for (topic, index), records in admin.lag(name).items()}
    members = [
        {
            "member": member.id,
            "client": member.client_id,
            "partitions": [f"{topic}-{index}" for topic, index in member.assignment],
            "active_tasks": (member.tasks or Tasks([], [], [])).active,
        }
        for member in group.members
    ]
    print(json.dumps({"type": group.type, "state": group.state, "members": members, "lag": lag}))


if __name__ == "__main__":
    main(*sys.argv[1:])
