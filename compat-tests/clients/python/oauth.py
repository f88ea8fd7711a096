"""Writes a record with librdkafka, which fetches its token by itself: oauth.py BROKER TOKEN_URL"""

import sys

import confluent_kafka

BROKER, TOKEN_URL = sys.argv[1:]

producer = confluent_kafka.Producer(
    {
        "bootstrap.servers": BROKER,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.token.endpoint.url": TOKEN_URL,
        "sasl.oauthbearer.client.id": "python",
        "sasl.oauthbearer.client.secret": "opensesame",
    }
)
producer.produce("python", b"from Python", on_delivery=lambda error, _: print(error or "written"))
sys.exit(producer.flush(60))
