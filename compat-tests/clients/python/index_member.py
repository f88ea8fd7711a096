"""A member of a group, by gofka-python: index_member.py classic|consumer|share SETTINGS TOPIC [AT]

Its group is `readers-` and the way. It writes each record that it has done as a line `done
PARTITION OFFSET KEY_BYTES VALUE_BYTES` and those bytes, before it tells the group. SIGTERM ends it.

When it meets an offset of AT or more, it writes `holds` and the same about that record, does not do
it, and waits to be killed.
"""

from __future__ import annotations

import signal
import sys
from collections.abc import Sequence

from gofka import Consumer, Message, Worker, read_settings

WAY, FOLDER, TOPIC, *AT = sys.argv[1:]
SETTINGS = read_settings(FOLDER)
BATCH = 500
POLL = 0.2

stopping: list[int] = []


def write(word: bytes, record: Message) -> None:
    key, value = record.key or b"", record.value or b""
    line = b"%s %d %d %d %d\n" % (word, record.partition, record.offset, len(key), len(value))
    sys.stdout.buffer.write(line + key + value)


def do(records: Sequence[Message]) -> None:
    held = [record for record in records if AT and record.offset >= int(AT[0])]
    for record in held[:1] or records:
        write(b"holds" if held else b"done", record)
    sys.stdout.buffer.flush()
    while held:
        signal.pause()


def consume() -> None:
    settings = {**SETTINGS, "group.protocol": WAY}
    if WAY == "classic":  # For the others the broker says it.
        settings.update({"session.timeout.ms": 6000, "heartbeat.interval.ms": 500})
    with Consumer(group=f"readers-{WAY}", topics=[TOPIC], settings=settings) as c:
        while not stopping:
            records: list[Message] = []
            while len(records) < BATCH and (record := c.poll(0 if records else POLL)):
                records.append(record)
            do(records)
            c.commit()


def work() -> None:
    settings = {**SETTINGS, "max.poll.records": BATCH}
    with Worker(group=f"readers-{WAY}", topics=[TOPIC], settings=settings) as w:
        while not stopping:
            jobs = w.poll_batch(POLL)
            do(jobs)
            if not w.acknowledge(*jobs):
                sys.exit("an acknowledgement was refused")


signal.signal(signal.SIGTERM, lambda number, _: stopping.append(number))
if WAY == "share":
    work()
else:
    consume()
