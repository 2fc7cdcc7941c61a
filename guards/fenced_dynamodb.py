"""Holdfast's guard for DynamoDB (docs/guides/guards.md): two expressions, and their use with boto3.

The item keeps its highest fence, and the first one decides which lock guards it.
"""

import re
from typing import Any
from urllib.parse import unquote_to_bytes

CONDITION = "(attribute_not_exists(fence_token) OR (fence_lock = :fence_lock AND fence_token <= :fence_token))"
UPDATE = "SET fence_lock = :fence_lock, fence_token = :fence_token"


class Refused(Exception):
    """Its text begins with the reason."""


def values_of(fence: str) -> dict[str, Any]:
    if not fence:
        raise Refused("FENCE_MISSING: a write needs a fence, TOKEN@LOCK")
    parts = re.fullmatch(r"([1-9][0-9]{0,15})@([^\x00-\x1f\x7f]+)", fence)
    if not parts or int(parts[1]) >= 2 ** 53 or len(parts[2].encode()) > 255:
        raise Refused("FENCE_MALFORMED: a fence is TOKEN@LOCK, such as 42@orders/17")
    return {":fence_token": {"N": parts[1]}, ":fence_lock": {"S": parts[2]}}


def update(client: Any, fence: str, table: str, key: dict[str, Any], changes: str, values: dict[str, Any]) -> None:
    """`changes` goes on with the SET: "stock = stock - :one". Without any, it only shows the fence."""
    try:
        client.update_item(TableName=table, Key=key, ConditionExpression=CONDITION,
                           UpdateExpression=f"{UPDATE}, {changes}" if changes else UPDATE,
                           ExpressionAttributeValues=values_of(fence) | values)
    except client.exceptions.ConditionalCheckFailedException as failed:
        item = client.get_item(TableName=table, Key=key, ConsistentRead=True)["Item"]
        highest, guarded_by = item["fence_token"]["N"], item["fence_lock"]["S"]
        token, lock = fence.split("@", 1)
        # Each %XX in a name stands for one byte, so orders/%41 and orders/A are the same lock.
        if unquote_to_bytes(lock) != unquote_to_bytes(guarded_by):
            raise Refused(f"FENCE_OTHER_LOCK: this is guarded by the lock {guarded_by}, not by {lock}") from failed
        if lock == guarded_by or int(token) < int(highest):
            raise Refused(f"FENCE_STALE: token {token} of {lock} is below {highest}") from failed
        # A condition cannot decode names, so the update is repeated with the spelling that the item has.
        update(client, f"{token}@{guarded_by}", table, key, changes, values)
