// Stores, finds and deletes the records of transaction tokens.
#include "dynamodb/items/tokens.h"

#include <algorithm>
#include <memory>

#include "common/base/archive.h"
#include "common/base/check.h"
#include "common/base/errors.h"
#include "dynamodb/items/layout.h"

namespace holdfast::items {
namespace {

std::string Encode(const TokenRecord& record) {
  ByteWriter out;
  out.PutString(record.fingerprint);
  out.PutSigned(ToMillis(record.completed.time_since_epoch()));
  for (const auto& [table, units] : record.replay_units) {
    out.PutString(table);
    out.PutSigned(units);
  }
  return out.Take();
}

Result<TokenRecord> Decode(std::string_view bytes) {
  ByteReader in(bytes);
  TokenRecord record;
  record.fingerprint = in.String();
  record.completed = WallTime(Millis(in.Signed()));
  while (!in.AtEnd()) {
    std::string table(in.String());
    record.replay_units.emplace_back(std::move(table), in.Signed());
  }
  if (!in.ok()) {
    return CorruptError("the record of a token is damaged");
  }
  return record;
}

bool IsExpired(const TokenRecord& record, WallTime now) {
  return now - record.completed > kTokenLifetime;
}

}  // namespace

Result<std::optional<TokenRecord>> FindToken(const WriteBuffer& buffer,
                                             const std::string& token_key, WallTime now) {
  const Result<std::optional<std::string>> bytes = buffer.Get(token_key);
  if (!bytes.ok()) {
    return bytes.error();
  }
  if (!bytes->has_value()) {
    return std::optional<TokenRecord>();
  }
  Result<TokenRecord> record = Decode(**bytes);
  if (!record.ok()) {
    return record.error();
  }
  return IsExpired(*record, now) ? std::nullopt : std::optional(std::move(*record));
}

void StoreToken(const std::string& token_key, const TokenRecord& record, WriteSet& write_set) {
  HF_CHECK(!token_key.empty(), "only a transaction with a token has a record");
  write_set.Put(TokenAgeKey(ToMillis(record.completed.time_since_epoch()), token_key), {});
  write_set.Put(token_key, Encode(record));
}

int DeleteExpiredTokens(const keyspace::View& view, const WriteBuffer& buffer, WallTime now,
                        int limit, WriteSet& write_set) {
  const std::unique_ptr<keyspace::Cursor> cursor = view.NewCursor();
  const std::string begin(1, kTokenAgeTag);
  const std::string end = TokenAgeKey(ToMillis((now - kTokenLifetime).time_since_epoch()), {});
  int count = 0;
  for (cursor->SeekAtLeast(begin); cursor->valid() && cursor->key() < end && count < limit;
       cursor->Next()) {
    const std::string_view age_key = cursor->key();
    const std::string token_key(
        age_key.substr(std::min(age_key.size(), begin.size() + sizeof(std::int64_t))));
    // The token may have been reused since, and then its new record must stay.
    const Result<std::optional<TokenRecord>> newer = FindToken(buffer, token_key, now);
    if (newer.ok() && !newer->has_value()) {
      write_set.Erase(token_key);
    }
    write_set.Erase(std::string(age_key));
    ++count;
  }
  return count;
}

}  // namespace holdfast::items
