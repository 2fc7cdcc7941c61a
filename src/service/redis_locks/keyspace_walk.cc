// Builds the requests of SCAN, KEYS, DBSIZE and FLUSHDB, and collects their pages.
#include "service/redis_locks/keyspace_walk.h"

#include "common/base/lock_name.h"
#include "service/core/limits.h"
#include "service/redis_locks/glob.h"

namespace holdfast::redis_locks {
namespace {

constexpr std::uint32_t kDefaultScanCount = 100;
// These limit the reply of KEYS.
constexpr std::size_t kListedKeysMax = 10'000;
constexpr std::size_t kListedBytesMax = std::size_t{1} << 20U;

}  // namespace

std::optional<Value> KeyspaceWalk::ParseOptions(Arguments options) {
  switch (type_) {
    case Type::kScan:
      return ParseScanOptions(options);
    case Type::kKeys:
      return SetPattern(options[0]);
    case Type::kCount:
    case Type::kFlush:
      break;
  }
  return IsFlushMode(options)
             ? std::nullopt
             : std::optional(Value::Error("ERR syntax error; accepted: FLUSHDB [SYNC | ASYNC]"));
}

std::optional<Value> KeyspaceWalk::ParseScanOptions(Arguments options) {
  const std::int64_t cursor = ParseInteger(options[0]).value_or(-1);
  if (cursor < 0) {
    return Value::Error("ERR invalid cursor");
  }
  cursor_ = static_cast<std::uint64_t>(cursor);
  page_size_ = kDefaultScanCount;
  for (std::size_t at = 1; at < options.size(); at += 2) {
    const bool has_value = at + 1 < options.size();
    const std::int64_t count = has_value ? ParseInteger(options[at + 1]).value_or(0) : 0;
    if (has_value && EqualsKeyword(options[at], "MATCH")) {
      if (std::optional<Value> failure = SetPattern(options[at + 1])) {
        return failure;
      }
    } else if (count > 0 && EqualsKeyword(options[at], "COUNT")) {
      page_size_ = static_cast<std::uint32_t>(std::min<std::int64_t>(count, core::kListPageMax));
    } else {
      return Value::Error("ERR syntax error; accepted: SCAN cursor [MATCH pattern] [COUNT count]");
    }
  }
  return std::nullopt;
}

std::optional<Value> KeyspaceWalk::SetPattern(std::string_view pattern) {
  if (IsGlobTooLong(pattern)) {
    return Value::Error(kGlobTooLongError, Refusal::kLimit);
  }
  pattern_ = pattern;
  return std::nullopt;
}

engine::Request KeyspaceWalk::BuildRequest(const std::string& principal,
                                           const std::string& name_space) const {
  if (type_ == Type::kFlush) {
    return core::Command{principal, name_space, core::FlushKeys{next_}};
  }
  return core::Query(
      core::ScanKeys{name_space, {LockPrefixOfGlob(pattern_)}, next_, cursor_, page_size_});
}

void KeyspaceWalk::AddNames(const core::KeyNamesView& page) {
  count_ += std::ssize(page.names);
  if (type_ == Type::kCount) {
    return;
  }
  for (const std::string& name : page.names) {
    if (const std::string key = KeyOfLockName(name); MatchesGlob(pattern_, key)) {
      key_bytes_ += key.size();
      keys_.items.push_back(Value::Bytes(key));
    }
  }
}

std::optional<Value> KeyspaceWalk::OnPage(const engine::Reply& response) {
  const auto* page = std::get_if<core::KeyNamesView>(std::get_if<core::View>(&response.answer));
  const auto* flushed =
      std::get_if<core::KeysFlushed>(std::get_if<core::Outcome>(&response.answer));
  next_ = page != nullptr ? page->next : flushed != nullptr ? flushed->next : "";
  if (page != nullptr) {
    AddNames(*page);
  }
  if (type_ == Type::kScan) {
    return Value::Array(
        {Value::Bytes(std::to_string(page != nullptr ? page->cursor : 0)), std::move(keys_)});
  }
  if (keys_.items.size() > kListedKeysMax || key_bytes_ > kListedBytesMax) {
    return Value::Error("ERR KEYS returns at most 10000 keys and 1 MiB; use SCAN", Refusal::kLimit);
  }
  if (!next_.empty()) {
    return std::nullopt;
  }
  if (type_ == Type::kKeys) {
    return std::move(keys_);
  }
  return type_ == Type::kCount ? Value::Integer(count_) : Value::Ok();
}

}  // namespace holdfast::redis_locks
