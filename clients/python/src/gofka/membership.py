"""One member of a consumer group: what it has fetched, given, and may commit.

Used by `Consumer` on the caller's thread, by `AsyncConsumer` on a thread of its own.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from contextlib import suppress
from functools import partial
from typing import Any, Deque, Dict, List, Mapping, Optional, Sequence, Set, Tuple

import confluent_kafka
from confluent_kafka import KafkaError, KafkaException, TopicPartition

from .connection import Connection, Place, invalid, log, places
from .deadline import BlockingCalls, Overdue
from .errors import (
    RETRIABLE,
    ConsumeError,
    GofkaError,
    GroupCoordinationError,
    OffsetError,
    explain,
    reason,
)
from .member import GROUP_ERRORS, Member, check_group, find_topics, names
from .message import Message, read

_BATCH = 500
# After so many seconds the client is asked again, although records are waiting here: this is when
# it takes part in rebalances, and tells the group that the program is alive.
_ASK_AGAIN = 1.0
_TIMEOUT_MAX = 2**31 // 1000  # Seconds. librdkafka takes milliseconds as a 32-bit number.

# The group goes on without this member until it has asked to come back, which `fill` does.
_REJOINS = (
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError.STALE_MEMBER_EPOCH,
    KafkaError.FENCED_MEMBER_EPOCH,
    KafkaError._MAX_POLL_EXCEEDED,
)
_OFFSET = (KafkaError._AUTO_OFFSET_RESET, KafkaError.OFFSET_OUT_OF_RANGE, KafkaError._NO_OFFSET)

# What `auto.offset.reset` may say. With `error` there is nothing to look up.
_RESETS = {
    **dict.fromkeys(("earliest", "beginning", "smallest"), confluent_kafka.OFFSET_BEGINNING),
    **dict.fromkeys(("latest", "end", "largest"), confluent_kafka.OFFSET_END),
}


class Membership(Member[Message]):
    """A member, from `Membership(...)` to `leave`."""

    _DEFAULTS: Mapping[str, Any] = {
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        # As Kafka's own client for Java: a topic may be read before the first record is sent.
        "allow.auto.create.topics": True,
    }

    def __init__(
        self,
        connection: Connection,
        group: str,
        topics: Sequence[str],
        needed: Mapping[str, Any] = {},
    ) -> None:
        super().__init__()
        self._calls = BlockingCalls()
        self._is_closing = False
        topics = names(topics)
        config = connection.config({**self._DEFAULTS, "group.id": group}, needed)
        check_group(config["group.id"])
        # As Kafka's client reads it.
        self.commits_itself = str(config["enable.auto.commit"]).lower() in ("true", "t", "1")
        self._reset = _RESETS.get(str(config["auto.offset.reset"]))
        # Never the offset of what was only fetched.
        config["enable.auto.offset.store"] = False
        # Tells where the client stands when no record comes.
        config["enable.partition.eof"] = True
        try:
            self._client = confluent_kafka.Consumer(config)
        except (KafkaException, TypeError, ValueError) as cause:
            raise invalid(cause) from None
        strategy = str(config.get("partition.assignment.strategy"))
        protocol = str(config.get("group.protocol")).lower()
        is_incremental = protocol == "consumer" or "cooperative" in strategy
        # A broker answers one request after the other, and a fetch may wait so long for records.
        self._fetch_limit = float(config.get("fetch.wait.max.ms", 500)) / 1000
        self._connection = connection
        self._retry = connection.retry
        self._call_limit = connection.call_limit
        self._ask = connection.ask
        # Guards what follows: a cancelled task may leave a `fill` at work. A signal handler that
        # leaves the group may interrupt who holds it.
        self._lock = threading.RLock()
        self._fetched: Deque[Message] = deque()
        self._given: Optional[Message] = None
        self._passed: Dict[Place, int] = {}
        # Behind the last record that was fetched, and the end of the partition where nothing else
        # came before it: markers of transactions take offsets, too.
        self._ends: Dict[Place, Tuple[int, int]] = {}
        self._committed: Dict[Place, int] = {}
        # The first offset that was given and is not committed: an aborted transaction goes there.
        self._resume: Dict[Place, int] = {}
        self._has_lost = False  # Whether a partition was revoked with such records.
        self._ask_at = 0.0
        self._early_trouble: Optional[GofkaError] = None
        if is_incremental or self.commits_itself:
            self._leave_when_forgotten()
        try:
            self._find_topics(topics)
            self._subscribe(topics)
        except BaseException:
            self.leave()
            raise

    def take(self) -> Optional[Message]:
        """The next record. The one before it counts as processed.

        None where `fill` has to be called first.
        """
        with self._lock:
            if self._given is not None:
                self._passed[_place(self._given)] = self._given.offset + 1
                self._given = None
            goes_on = not self.ended and self._fatal is None
            if self._fetched and goes_on and time.monotonic() < self._ask_at:
                self._given = self._fetched.popleft()
                self._resume.setdefault(_place(self._given), self._given.offset)
            return self._given

    def _fill(self, timeout: float) -> None:
        if not self._calls.wait(timeout):
            return
        self._store()
        try:
            trouble = self._fetch(timeout)
        except SystemError:
            # What Kafka's client sometimes leaves of a Ctrl-C: no result, and no exception either.
            raise KeyboardInterrupt from None
        self._ask_at = time.monotonic() + _ASK_AGAIN
        if trouble is not None:
            raise trouble

    def _fetch(self, timeout: float) -> Optional[GofkaError]:
        early, self._early_trouble = self._early_trouble, None
        if early is not None:
            return early
        waiting = bool(self._fetched)
        first = self._client.poll(0 if waiting else timeout)
        if first is None:
            return None
        # Before more are asked for: that may take the partition away, and this record with it.
        trouble = self._keep_record(first)
        if not waiting:
            for record in self._client.consume(_BATCH - 1, 0):
                trouble = self._keep_record(record) or trouble
        return trouble

    def commit(self) -> None:
        """Commits the offsets of all records that were given."""
        is_nested = self._is_nested()
        with self._call():
            self._retry.run(lambda: self._commit(is_nested))

    def assignment(self) -> List[Place]:
        with self._call():
            self._wait_for_commit()
            return places(self._client.assignment())

    def _wait_for_commit(self) -> None:
        """Any call of confluent-kafka would wait behind a commit that is overdue."""
        if not self._calls.wait(self._call_limit):
            raise explain(OffsetError, "a commit is pending", reason(Overdue(self._call_limit)))

    def _close(self) -> None:
        """With `enable.auto.commit`, after a last commit."""
        if self._is_closing:
            return
        self._is_closing = True
        processed = self._processed() if self.commits_itself else []
        try:
            self._calls.run(lambda: self._close_client(processed), self._call_limit)
        except Overdue as cause:
            log.warning("the consumer has not left its group cleanly: %s", reason(cause).str())

    def _close_client(self, processed: Sequence[TopicPartition]) -> None:
        """Runs a rebalance callback that is still queued, and then closes the client.

        Otherwise librdkafka (2.16) runs two such callbacks while it closes. The first one ends the
        group, and the second one can wait for ever for that group's response, with the GIL held.
        """
        try:
            if processed:
                self._client.store_offsets(offsets=list(processed))
            with suppress(KafkaException):  # A fatal error does not matter any more.
                self._client.poll(0)
        finally:
            self._client.close()

    def _find_topics(self, topics: List[str]) -> None:
        find_topics(self._connection, self._client, topics, self._keep_early)

    def _subscribe(self, topics: List[str]) -> None:
        try:
            self._client.subscribe(topics, self._keep, self._drop, self._drop)
        except KafkaException as cause:
            what = f"cannot subscribe to the topics {topics}"
            raise explain(ConsumeError, what, reason(cause)) from None

    def _store(self) -> None:
        """With `enable.auto.commit`: what the client may commit by itself."""
        processed = self._processed() if self.commits_itself else []
        if processed:
            self._client.store_offsets(offsets=processed)

    def _commit(self, is_nested: bool) -> None:
        offsets = self._processed(with_given=True)
        if not offsets:
            return
        self._wait_for_commit()
        try:
            # A commit waits for a lost broker as long as a session lasts, and so does `close` after
            # it. Asking for what is committed does not: so that comes first.
            self._ask(lambda limit: self._client.committed(offsets, timeout=limit))
            error = self._commit_nested(offsets) if is_nested else self._commit_on_thread(offsets)
        except KafkaException as cause:
            error = reason(cause)
        if error is None:
            self.note_committed(offsets)
            return
        if error.code() in _REJOINS:
            if not is_nested:  # A poll inside a callback aborts the process.
                self._fill(0)
            what = "cannot commit offsets while the group is rebalancing"
            raise OffsetError(what, error.code(), error.name(), retriable=True)
        raise explain(OffsetError, "cannot commit offsets", error)

    def _commit_on_thread(self, offsets: List[TopicPartition]) -> Optional[KafkaError]:
        commit = partial(self._client.commit, offsets=offsets, asynchronous=False)
        answers: Any = self._calls.run(commit, self._call_limit)
        return next((answer.error for answer in answers if answer.error), None)

    def _commit_nested(self, offsets: List[TopicPartition]) -> Optional[KafkaError]:
        """Sends the commit without waiting, and reads the offsets back on the same connection.

        confluent-kafka lets no other thread in before the interrupted call has returned.
        """
        self._commit_in_background(offsets)
        limit = min(self._call_limit, _TIMEOUT_MAX)
        stored = self._client.committed(offsets, timeout=limit)
        error = next((answer.error for answer in stored if answer.error), None)
        if error is not None or _by_place(stored) == _by_place(offsets):
            return error
        why = "the group may be rebalancing, or the user may lack the permission"
        raise OffsetError(f"the coordinator has not stored the offsets: {why}", retriable=True)

    def _commit_in_background(self, offsets: List[TopicPartition]) -> None:
        self._leave_when_forgotten()
        self._client.commit(offsets=offsets, asynchronous=True)

    def note_committed(self, offsets: List[TopicPartition]) -> None:
        """After a commit, by this member or by a transaction."""
        with self._lock:
            self._has_lost = False
            for done in offsets:
                place = (done.topic, done.partition)
                self._committed[place] = done.offset
                if place in self._resume:
                    self._resume[place] = done.offset
                # Another task may have gone on meanwhile.
                if self._behind(place, self._passed.get(place, -1)) == done.offset:
                    del self._passed[place]

    def _processed(self, with_given: bool = False) -> List[TopicPartition]:
        with self._lock:
            offsets = dict(self._passed)
            if with_given and self._given is not None:
                offsets[_place(self._given)] = self._given.offset + 1
            done = {place: self._behind(place, next) for place, next in offsets.items()}
        return [TopicPartition(*place, next) for place, next in done.items()]

    def _behind(self, place: Place, offset: int) -> int:
        """Where the group goes on that has done all before `offset`: at the end, where no record
        lies between."""
        last, end = self._ends.get(place, (-1, -1))
        return end if offset == last else offset

    def _keep_early(self, record: Optional[confluent_kafka.Message]) -> None:
        """For the first `fill`: the client tells only once that its group is refused."""
        if record is not None:
            self._early_trouble = self._keep_record(record) or self._early_trouble

    def _keep_record(self, record: confluent_kafka.Message) -> Optional[GofkaError]:
        error = record.error()
        if error is None:
            message = read(record)
            with self._lock:
                self._fetched.append(message)
                self._ends[_place(message)] = (message.offset + 1, message.offset + 1)
            return None
        code = error.code()
        if code == KafkaError._PARTITION_EOF:
            self._note_end(record)
            return None
        if code == KafkaError._MAX_POLL_EXCEEDED and self._given is not None:
            self._drop(self._client, self._client.assignment())
            what = "the last record was not committed in time and will be read again"
            advice = "raise `max.poll.interval.ms` in the consumer's settings"
            return OffsetError(f"{what}: {error.str()}; {advice}", code, error.name())
        # A batch that is damaged at its leader stays so until another one leads.
        if code in _REJOINS or code in RETRIABLE and code != KafkaError.INVALID_MSG:
            log.warning("the consumer continues after an error: %s", error.str())
            return None
        kind = ConsumeError
        if code in GROUP_ERRORS:
            kind = GroupCoordinationError
        elif code in _OFFSET:
            kind = OffsetError
        trouble = explain(kind, "cannot consume", error)
        if code == KafkaError._FATAL or error.fatal():
            self._fatal = trouble
        return trouble

    def _note_end(self, record: confluent_kafka.Message) -> None:
        """Has the group go on at the end of a partition of which it has done everything.

        Only markers of transactions, and aborted ones, lie between its last record and there. It
        would be behind for ever.
        """
        place, end = (record.topic() or "", record.partition() or 0), record.offset()
        with self._lock:
            last, before = self._ends.get(place, (-1, -1))
            if end is None or not 0 <= last < end:
                return
            self._ends[place] = (last, end)
            if self._committed.get(place) not in (last, before):
                return
            self._committed[place] = end
        try:
            self._commit_in_background([TopicPartition(*place, end)])
        except KafkaException as cause:  # It stands where its last record was.
            log.info("cannot commit the end offset of %s: %s", place, reason(cause).str())

    def _keep(self, _client: confluent_kafka.Consumer, assigned: List[TopicPartition]) -> None:
        log.info("assigned: %s", places(assigned))
        if not assigned or self._leaving:
            return
        try:
            begins = self._look_up_begins(assigned)
        except KafkaException as cause:
            log.info("cannot look up start offsets, so librdkafka will: %s", reason(cause).str())
            return
        try:
            self._client.assign(begins)
        except KafkaException:  # Wanted where members keep partitions through a rebalance.
            self._client.incremental_assign(begins)

    def _look_up_begins(self, assigned: List[TopicPartition]) -> List[TopicPartition]:
        """From where these partitions are to be read.

        Kafka's client (librdkafka 2.16) would ask as well, but meanwhile the partition may go and
        come back: then it obeys the late answer, and reads from the beginning again, whatever is
        committed by now. While we ask, no partition goes.
        """
        begins = self._ask(lambda limit: self._client.committed(assigned, timeout=limit))
        new = [begin for begin in begins if begin.offset < 0 and begin.error is None]
        if not new or self._reset is None:
            return begins
        for begin in new:
            begin.offset = self._reset
        known = [begin for begin in begins if begin.offset >= 0 or begin.error is not None]
        return known + self._ask(
            lambda limit: self._client.offsets_for_times(new, timeout=self._fetch_limit + limit)
        )

    def _drop(self, _client: confluent_kafka.Consumer, revoked: List[TopicPartition]) -> None:
        """Other members go on from what is committed; nothing of it is given or committed here."""
        if self._is_closing:  # Perhaps by a signal handler, whose thread holds the lock.
            return
        gone = set(places(revoked))
        log.info("revoked: %s", sorted(gone))
        with self._lock:
            self._has_lost |= not gone.isdisjoint(self._uncommitted())
            self._forget(gone)

    def _uncommitted(self) -> Dict[Place, int]:
        """The partitions with records that were given and not committed, and the first of each."""
        with self._lock:
            reached = dict(self._passed)
            if self._given is not None:
                reached[_place(self._given)] = self._given.offset + 1
            return {place: at for place, at in self._resume.items() if reached.get(place, -1) > at}

    def _forget(self, gone: Set[Place]) -> None:
        with self._lock:
            self._fetched = deque(m for m in self._fetched if _place(m) not in gone)
            for offsets in (self._passed, self._committed, self._ends, self._resume):
                for place in gone & offsets.keys():
                    del offsets[place]
            if self._given is not None and _place(self._given) in gone:
                self._given = None


def _by_place(offsets: List[TopicPartition]) -> Dict[Place, int]:
    return {(offset.topic, offset.partition): offset.offset for offset in offsets}


def _place(message: Message) -> Place:
    return (message.topic, message.partition)
