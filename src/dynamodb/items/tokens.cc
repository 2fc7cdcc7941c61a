#include "dynamodb/items/tokens.h"

#include <memory>

#include "common/base/archive.h"
#include "common/base/errors.h"
#include "dynamodb/items/layout.h"

namespace holdfast::items {
namespace {

std::string Encode(const TokenRecord& record) {
  ByteWriter out;
  out.PutString(record.fingerprint);
  out.PutSigned(ToMillis(record.done.time_since_epoch()));
  for (const auto& [table, units] : record.reads) {
    out.PutString(table);
    out.PutSigned(units);
  }
  return out.Take();
}

Result<TokenRecord> Decode(std::string_view bytes) {
  ByteReader in(bytes);
  TokenRecord record;
  record.fingerprint = in.String();
  record.done = WallTime(Millis(in.Signed()));
  while (!in.AtEnd()) {
    std::string table(in.String());
    record.reads.emplace_back(std::move(table), in.Signed());
  }
  if (!in.ok()) {
    return CorruptError("the record of a token is damaged");
  }
  return record;
}

bool IsOver(const TokenRecord& record, WallTime now) {
  return now - record.done > kTokenLife;
}

}  // namespace

Result<std::optional<TokenRecord>> FindToken(const Turn& turn, const std::string& token_key,
                                             WallTime now) {
  const Result<std::optional<std::string>> bytes = turn.Get(token_key);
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
  return IsOver(*record, now) ? std::nullopt : std::optional(std::move(*record));
}

void RememberToken(const std::string& token_key, const TokenRecord& record, Draft& draft) {
  draft.Put(TokenAgeKey(ToMillis(record.done.time_since_epoch()), token_key), {});
  draft.Put(token_key, Encode(record));
}

int ForgetOldTokens(const keyspace::View& view, const Turn& turn, WallTime now, int limit,
                    Draft& draft) {
  const std::unique_ptr<keyspace::Cursor> cursor = view.NewCursor();
  const std::string begin(1, kTokenAgeMark);
  const std::string end = TokenAgeKey(ToMillis((now - kTokenLife).time_since_epoch()), {});
  int count = 0;
  for (cursor->SeekAtLeast(begin); cursor->valid() && cursor->key() < end && count < limit;
       cursor->Next()) {
    const std::string token_key(cursor->key().substr(begin.size() + sizeof(std::int64_t)));
    // A token may have been used again since.
    const Result<std::optional<TokenRecord>> newer = FindToken(turn, token_key, now);
    if (newer.ok() && !newer->has_value()) {
      draft.Erase(token_key);
    }
    draft.Erase(std::string(cursor->key()));
    ++count;
  }
  return count;
}

}  // namespace holdfast::items
