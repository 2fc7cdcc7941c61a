// What is remembered of transactions that had a token: for ten minutes after they were done, the
// same request gives the same result without an effect.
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

constexpr Duration kTokenLife = Seconds(600);

struct TokenRecord {
  std::string fingerprint = {};
  WallTime done{};
  std::vector<std::pair<std::string, HalfUnits>> reads = {};  // what a repetition costs, by table
};

// Nothing: unknown, or older than that.
Result<std::optional<TokenRecord>> FindToken(const Turn& turn, const std::string& token_key,
                                             WallTime now);
// With the writes of the transaction, so that both are there or neither.
void RememberToken(const std::string& token_key, const TokenRecord& record, Draft& draft);
// At most `limit`. Returns how many.
int ForgetOldTokens(const keyspace::View& view, const Turn& turn, WallTime now, int limit,
                    Draft& draft);

}  // namespace holdfast::items
