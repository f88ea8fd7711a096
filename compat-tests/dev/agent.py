"""librdkafka, steered through standard input. Agent.java and go/agent take the same commands.

Each line gets one response: `ok [RESULT]`, or `error CODE TEXT`.

    producer SERVERS plain|idempotent|transactional    The transactional ID is "payments".
    send TOPIC VALUE...                                Does not wait.
    flush                                              Waits for the results of all sends.
    throttled                                          true or false
    begin, commit-transaction
    consumer SERVERS TOPIC PROTOCOL                    The group is "billing". The protocol is
                                                       classic, cooperative or consumer.
    poll COUNT                                         At least this many new values.
    await-assignment COUNT                             Polls until it has had this many.
    commit
"""

import sys

from confluent_kafka import Consumer, KafkaException, Producer


class Agent:
    def __init__(self):
        self.errors, self.received, self.assignments, self.is_throttled = [], [], 0, False

    def producer(self, servers, kind):
        settings = {"bootstrap.servers": servers, "client.id": "app", "batch.num.messages": 1}
        settings |= {"enable.idempotence": kind != "plain", "socket.timeout.ms": 5000}
        settings |= {"throttle_cb": self.note_throttle, "log_level": 2}
        if kind == "transactional":
            settings["transactional.id"] = "payments"
        self.writer = Producer(settings)
        if kind == "transactional":
            self.writer.init_transactions()

    def note_throttle(self, event):
        self.is_throttled |= event.throttle_time > 0

    def send(self, topic, *values):
        for value in values:
            self.writer.produce(topic, value, on_delivery=lambda it, _: self.errors.append(it))

    def flush(self):
        self.writer.flush()
        errors, self.errors = [error for error in self.errors if error], []
        if errors:
            raise KafkaException(errors[0])

    def throttled(self):
        self.writer.poll(0)
        return str(self.is_throttled).lower()

    def begin(self):
        self.writer.begin_transaction()

    def commit_transaction(self):
        self.writer.commit_transaction()

    def consumer(self, servers, topic, protocol):
        settings = {"bootstrap.servers": servers, "client.id": "app", "group.id": "billing"}
        if protocol == "cooperative":
            settings["partition.assignment.strategy"] = "cooperative-sticky"
            protocol = "classic"
        settings |= {"group.protocol": protocol, "auto.offset.reset": "earliest", "log_level": 2}
        settings |= {"enable.auto.commit": False, "socket.timeout.ms": 5000}
        if protocol == "classic":
            settings |= {"heartbeat.interval.ms": 100, "session.timeout.ms": 10_000}
        self.reader = Consumer(settings)
        self.reader.subscribe([topic], on_assign=self.note_assignment)

    def note_assignment(self, *_):
        self.assignments += 1

    def poll_until(self, is_done):
        while not is_done():
            message = self.reader.poll(0.02)
            if message is not None and message.error() is None:
                self.received.append(message.value().decode())

    def poll(self, count):
        self.poll_until(lambda: len(self.received) >= int(count))
        values, self.received = self.received, []
        return " ".join(values)

    def await_assignment(self, count):
        self.poll_until(lambda: self.assignments >= int(count))

    def commit(self):
        for partition in self.reader.commit(asynchronous=False):
            if partition.error:
                raise KafkaException(partition.error)


if __name__ == "__main__":
    agent = Agent()
    for line in sys.stdin:
        name, *arguments = line.split()
        try:
            print(
                f"ok {getattr(agent, name.replace('-', '_'))(*arguments) or ''}".strip(), flush=True
            )
        except KafkaException as error:
            print("error", error.args[0].code(), error.args[0].name(), flush=True)
