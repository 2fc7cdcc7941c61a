// The idempotency records of transactions that carry a token. For ten minutes after a transaction
// completes, the same request succeeds again without any effect.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/write_buffer.h"
#include "holdfast/result.h"

namespace holdfast::items {

constexpr Duration kTokenLifetime = Seconds(600);

struct TokenRecord {
  std::string fingerprint = {};
  WallTime completed{};
  // The read capacity that a replay consumes, per table.
  std::vector<std::pair<std::string, HalfUnits>> replay_units = {};
};

// Returns nullopt if the token is unknown or older than kTokenLifetime.
Result<std::optional<TokenRecord>> FindToken(const WriteBuffer& buffer,
                                             const std::string& token_key, WallTime now);
// Adds the record to the transaction's own write set, so that both are committed atomically.
void StoreToken(const std::string& token_key, const TokenRecord& record, WriteSet& write_set);
// Deletes at most `limit` expired tokens and returns their number.
int DeleteExpiredTokens(const keyspace::View& view, const WriteBuffer& buffer, WallTime now,
                        int limit, WriteSet& write_set);

}  // namespace holdfast::items
