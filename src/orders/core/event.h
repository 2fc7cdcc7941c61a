// The event that announces a committed operation to other systems.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "orders/core/model.h"

namespace holdfast::orders {

// An event as it is delivered. The first four fields and `payload` are named as in Debezium's
// outbox.
struct Event {
  static constexpr std::int64_t kVersionMax = 3;

  std::string id = {};  // ORDER/SEQ, or ORDER/SEQ@EPOCH after a restore.
  std::string aggregatetype = {};
  std::string aggregateid = {};
  Kind type = Kind::kBuy;
  std::int64_t seq = 0;
  std::string region = {};
  std::int64_t schema_version = 1;
  LedgerEntry payload = {};
  std::int64_t epoch = 0;
  // The hash of the idempotency key that created the aggregate. Unlike `aggregateid`, it stays the
  // same if the request is repeated after a restore.
  std::string key_hash = {};
  // Operations that were committed earlier (rule O27). It is absent if they are not known.
  std::optional<std::vector<std::string>> follows = {};
  static void Fields(auto& self, auto& io) {
    io("id", self.id)("aggregatetype", self.aggregatetype)("aggregateid", self.aggregateid);
    io("type", self.type)("seq", self.seq).Maybe("epoch", self.epoch)("region", self.region);
    io("schema_version", self.schema_version).Maybe("key_hash", self.key_hash);
    io.Maybe("follows", self.follows)("payload", self.payload);
  }
};
// Returns the lowest version of the events that can hold `entry`. Consumers may rely on it.
std::int64_t GetEventVersion(const LedgerEntry& entry);
// Wraps a ledger entry as an event that comes from `region`.
Event MakeEvent(LedgerEntry entry, const std::string& region);

}  // namespace holdfast::orders
