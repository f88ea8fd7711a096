"""A table that changes, and the events that Debezium has to write for it."""

from __future__ import annotations

from datetime import date, timedelta
from decimal import Decimal
from typing import Any, NamedTuple

from servers import Database

Row = dict[str, Any]
ROWS = 100  # Of the snapshot, and of each round of changes.


class Event(NamedTuple):
    key: int
    #: Debezium's `op`, or None for the tombstone that follows a delete.
    operation: str | None
    before: Row | None = None
    after: Row | None = None


class Orders:
    """No two of its events are equal, so a duplicate can be recognized."""

    def __init__(self, database: Database) -> None:
        self.events: list[Event] = []
        self._database = database
        self._next_key = 0
        self._added_columns: Row = {}
        columns = "id int PRIMARY KEY, item text NOT NULL, price numeric(20, 2), due date"
        statements = [f"CREATE TABLE orders ({columns})"]
        statements.append("ALTER TABLE orders REPLICA IDENTITY FULL")  # Events have the old row.
        for row in self._new_rows():
            statements.append(_insert(row))
            self.events.append(Event(row["id"], "r", after=row))
        database.execute(statements)

    def change(self) -> None:
        """Inserts rows, updates each, and deletes every other one."""
        statements = []
        for row in self._new_rows():
            key = row["id"]
            updated = {**row, "price": -row["price"], "due": None}
            statements.append(_insert(row))
            statements.append(f"UPDATE orders SET price = -price, due = NULL WHERE id = {key}")
            self.events += [Event(key, "c", after=row), Event(key, "u", row, updated)]
            if key % 2 == 0:
                statements.append(f"DELETE FROM orders WHERE id = {key}")
                self.events += [Event(key, "d", before=updated), Event(key, None)]
        self._database.execute(statements)

    def add_column(self) -> None:
        self._database.execute(["ALTER TABLE orders ADD COLUMN note text"])
        self._added_columns = {"note": "fragile"}

    def _new_rows(self) -> list[Row]:
        keys = range(self._next_key, self._next_key + ROWS)
        self._next_key = keys.stop
        return [
            {
                "id": key,
                "item": f"café {key}",
                "price": Decimal("123456789012345678.91") + key,
                "due": date(2030, 1, 1) + timedelta(days=key),
                **self._added_columns,
            }
            for key in keys
        ]


def _insert(row: Row) -> str:
    values = ", ".join(f"'{value}'" for value in row.values())
    return f"INSERT INTO orders VALUES ({values})"
