"""Copies the topic `in` to `out` at least once, and checks the state of each key on the way.

The numbers of one key are 7 apart. Arguments: BOOTSTRAP STATE_DIRECTORY
"""

import sys

import faust

bootstrap, state_directory = sys.argv[1:]
application = faust.App(
    "faust",
    broker=[f"kafka://{address}" for address in bootstrap.split(",")],
    datadir=state_directory,
    web_enabled=False,
    topic_partitions=3,
    topic_replication_factor=3,
    broker_session_timeout=10,
)
source = application.topic("in", key_type=str, key_serializer="raw")
sink = application.topic("out")
# Faust creates the topic of this table itself.
last_numbers = application.Table("last", default=lambda: -1)


@application.agent(source)
async def copy(stream):
    async for key, number in stream.items():
        last = last_numbers[key]
        last_numbers[key] = max(last, number)
        await sink.send(value=number if last >= number - 7 else f"{number} came after {last}")


faust.Worker(application, loglevel="warning").execute_from_commandline()
