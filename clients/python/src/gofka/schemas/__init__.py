"""The messages that kafka-python lacks, for it to read: `coordinator.py` sends them.

They have the fields of the schemas in Apache Kafka's `kafka-clients` 4.4.0, up to the version that
is needed.
"""
