"""Loads for the benchmarks: one a run, one JSON line with what the client saw.

produce / consume / configure use librdkafka; the others use plain sockets, so that the time
measured is the broker's and not a client's start.
"""

import argparse
import json
import os
import random
import socket
import struct
import time

import wire


def now():
    return time.clock_gettime(time.CLOCK_MONOTONIC)


def first_ack(args, host, port):
    """Says READY, then creates the topic and tries until one record is acknowledged."""
    batch = wire.one_record_batch()
    metadata = wire.frame(3, 4, struct.pack(">i", 1) + wire.text(args.topic) + b"\x01")
    print("READY", flush=True)
    deadline = time.monotonic() + 600
    while time.monotonic() < deadline:
        try:
            with socket.create_connection((host, port), timeout=120) as sock:
                while time.monotonic() < deadline:
                    wire.call(sock, wire.create_topics([args.topic], 1))
                    wire.call(sock, metadata)
                    response = wire.call(sock, wire.produce_to(args.topic, [0], batch))
                    if not wire.refused(args.topic, response):
                        return {"acknowledged_at": now()}
                    time.sleep(0.001)
        except OSError:
            time.sleep(0.001)
    raise SystemExit("no record was acknowledged within 600 s")


def payloads_for(args):
    """Values that do not compress, or with a codec, words that do."""
    if args.codec == "none":
        return [os.urandom(args.size // 2).hex().encode() for _ in range(64)]
    dice = random.Random(1)
    words = ["".join(dice.choices("abcdefghijklmnopqrstuvwxyz", k=dice.randint(2, 12)))
             for _ in range(2000)]
    return [" ".join(dice.choices(words, k=args.size // 3))[:args.size].encode()
            for _ in range(4096)]


def access(args):
    """How librdkafka gets to the broker: by TLS and a login, where a certificate is named."""
    login = {"security.protocol": "SASL_SSL", "ssl.ca.location": args.ca,
             "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": args.user,
             "sasl.password": args.password}
    return {"bootstrap.servers": args.bootstrap, **(login if args.ca else {})}


def produce(args, _host, _port):
    from confluent_kafka import Producer
    config = {**access(args), "acks": "all", "linger.ms": 5,
              "compression.type": args.codec, "batch.size": 131072, "batch.num.messages": 100000,
              "queue.buffering.max.kbytes": 262144, "queue.buffering.max.messages": 1000000}
    failed = []

    def delivered(error, _message):
        if error is not None:
            failed.append(str(error))

    producer = Producer({**config, "on_delivery": delivered})
    payloads = payloads_for(args)
    mask = len(payloads) - 1
    begin = time.monotonic()
    for index in range(args.count):
        while True:
            try:
                producer.produce(args.topic, payloads[index & mask])
                break
            except BufferError:
                producer.poll(0.05)
        if index & 1023 == 0:
            producer.poll(0)
    producer.flush(120)
    if failed:
        raise SystemExit(f"{len(failed)} records failed: {failed[0]}")
    return {"seconds": time.monotonic() - begin, "count": args.count}


def consume(args, _host, _port):
    from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition
    consumer = Consumer({**access(args), "group.id": "bench",
                         "enable.auto.commit": False, "fetch.max.bytes": 52428800,
                         "queued.max.messages.kbytes": 131072,
                         # A full queue makes librdkafka rest for a second: its own time.
                         "queued.min.messages": 1000000, "fetch.queue.backoff.ms": 1})
    parts = consumer.list_topics(args.topic, 10).topics[args.topic].partitions
    consumer.assign([TopicPartition(args.topic, part, OFFSET_BEGINNING) for part in parts])
    begin, count = time.monotonic(), 0
    while count < args.count:
        messages = consumer.consume(10000, 10)
        if not messages:
            raise SystemExit(f"only {count} of {args.count} records came")
        count += sum(1 for message in messages if message.error() is None)
    seconds = time.monotonic() - begin
    consumer.close()
    return {"seconds": seconds, "count": count}


def configure(args, _host, _port):
    """Changes settings of the only broker."""
    from confluent_kafka.admin import (AdminClient, AlterConfigOpType, ConfigEntry,
                                       ConfigResource, ResourceType)
    pairs = [pair.split("=", 1) for pair in args.set]
    entries = [ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
               for name, value in pairs]
    client = AdminClient({"bootstrap.servers": args.bootstrap})
    [node] = client.list_topics(timeout=60).brokers
    resource_of = ConfigResource(ResourceType.BROKER, str(node), incremental_configs=entries)
    for future in client.incremental_alter_configs([resource_of]).values():
        future.result(60)
    return {}


def transactions(args: argparse.Namespace, _host: str, _port: int) -> dict[str, int]:
    """Commits transactions of three records, one after the other."""
    from confluent_kafka import Producer
    if args.producers != 1:
        raise SystemExit("transactions supports only --producers 1")
    producer = Producer({**access(args), "transactional.id": "librdkafka", "linger.ms": 0})
    producer.list_topics(args.topic, 60)
    producer.init_transactions(60)
    value = os.urandom(args.size)
    print("READY", flush=True)
    end, count = now() + args.seconds, 0
    while now() < end:
        producer.begin_transaction()
        for _ in range(3):
            producer.produce(args.topic, value, os.urandom(8))
        producer.commit_transaction(60)
        count += 1
    return {"count": count}


LOADS = {"produce": produce, "consume": consume, "configure": configure,
         "first-ack": first_ack, "transactions": transactions}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("load", choices=sorted(LOADS))
    parser.add_argument("--bootstrap", required=True)
    parser.add_argument("--topic", default="bench")
    parser.add_argument("--count", type=int, default=1)
    parser.add_argument("--size", type=int, default=1000)
    parser.add_argument("--seconds", type=int, default=1)
    parser.add_argument("--producers", type=int, default=1)
    parser.add_argument("--codec", default="none")
    parser.add_argument("--set", action="append", default=[])
    parser.add_argument("--ca", help="the broker's certificate: speak TLS, and log in")
    parser.add_argument("--user")
    parser.add_argument("--password")
    args = parser.parse_args()
    host, port = args.bootstrap.rsplit(":", 1)
    seen = LOADS[args.load](args, host, int(port))
    if seen is not None:
        times = os.times()
        print(json.dumps({**seen, "client_cpu_seconds": times.user + times.system}))


if __name__ == "__main__":
    main()
