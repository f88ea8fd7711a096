"""Copies the topic `in` to `out` exactly once, and checks the state of each key on the way.

The numbers of one key are 7 apart. Arguments: BOOTSTRAP STATE_DIRECTORY
"""

import sys

from quixstreams import Application

bootstrap, state_directory = sys.argv[1:]
application = Application(
    broker_address=bootstrap,
    consumer_group="quix",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    commit_interval=1,
    state_dir=state_directory,
    consumer_extra_config={"session.timeout.ms": 10_000},
)


def check(number, state):
    count = state.get("count", 0)
    state.set("count", count + 1)
    return number if count == number // 7 else f"{number} came after {count} of its key"


numbers = application.dataframe(application.topic("in"))
numbers.apply(check, stateful=True).to_topic(application.topic("out"))
application.run()
