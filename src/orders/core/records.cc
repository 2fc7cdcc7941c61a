// The keys and attributes of stored records, and their parsers.
#include "orders/core/records.h"

#include <charconv>

#include <fmt/core.h>
#include <zlib.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

using values::Number;
using values::String;

constexpr std::size_t kHashDigits = 32;
constexpr std::size_t kIdDigits = 48;
// With the other attributes of its record, a longer entry would cost a second write unit.
constexpr std::size_t kUncompressedBytesMax = 720;
constexpr std::size_t kEntryBytesMax = std::size_t{1} << 20U;

Error DamagedRecord(const Record& record, const std::string& what) {
  return CorruptError(
      fmt::format("the record {} is damaged: {}", Quoted(GetText(record, kId)), what));
}

}  // namespace

const std::string& GetText(const Record& record, std::string_view name) {
  static const std::string none;
  const values::Value* value = record.Find(name);
  const auto* text = value == nullptr ? nullptr : value->As<std::string>();
  return text == nullptr ? none : *text;
}

std::int64_t GetNumber(const Record& record, std::string_view name) {
  const values::Value* value = record.Find(name);
  const auto* decimal = value == nullptr ? nullptr : value->As<values::Decimal>();
  std::int64_t number = 0;
  return decimal != nullptr && decimal->ToInteger(number) ? number : 0;
}

WallTime GetTime(const Record& record, std::string_view name) {
  return WallTime(Millis(GetNumber(record, name)));
}

std::string HashOfKey(std::string_view principal, std::string_view key) {
  // The hashed text is unambiguous because a principal contains no space.
  return ToHex(Hash128(fmt::format("{} {}", principal, key)));
}

bool IsId(std::string_view text) {
  return text.size() == kIdDigits && text.find_first_not_of("0123456789abcdef") == text.npos;
}

std::vector<std::string> SplitIds(std::string_view text) {
  std::vector<std::string> ids;
  for (std::size_t at = 0; at < text.size(); at += kIdDigits) {
    ids.emplace_back(text.substr(at, kIdDigits));
  }
  return ids;
}

std::int64_t PickBucket(std::string_view id, std::int64_t count) {
  HF_CHECK(count > 0, "there is a bucket to pick");
  const std::string_view digits = id.substr(id.size() - std::min<std::size_t>(id.size(), 8));
  std::uint32_t number = 0;
  std::from_chars(digits.begin(), digits.end(), number, 16);
  return number % count;
}

Key OperationKey(const std::string& id_or_hash) {
  return {Table::kOperations, id_or_hash.substr(0, kHashDigits)};
}
Key ShardKey(const std::string& item, std::int64_t shard) {
  return {Table::kStock, item + '/' + std::to_string(shard)};
}
Key OrderKey(const std::string& id) {
  return {Table::kOrders, id};
}
Key LedgerKey(const std::string& operation) {
  return {Table::kLedger, operation};
}
Key EventKey(const std::string& order, std::int64_t seq) {
  return {Table::kEvents, order + '/' + std::to_string(seq)};
}

std::string MakeExpiryKey(const LedgerEntry& last) {
  const std::string key = fmt::format("expire/{}/{}", last.aggregate(), last.seq());
  return last.epoch == 0 ? key : fmt::format("{}@{}", key, last.epoch);
}

std::pair<std::string, std::int64_t> SplitKey(const std::string& id) {
  const std::size_t slash = id.rfind('/');
  std::int64_t number = 0;
  std::from_chars(id.data() + (slash + 1), id.data() + id.size(), number);
  return {id.substr(0, slash), number};
}

Record WithKey(const Key& key, const Record& attributes) {
  Record record;
  record.Reserve(attributes.size() + 1);
  record = attributes;
  record.Set(kId, String(key.id));
  SetUnlessEmpty(record, kRow, key.row);
  return record;
}

std::string PositionOf(WallTime at, const std::string& operation) {
  // The random digits of the id make the position unique.
  return fmt::format("{:013}/{}", ToEpochMillis(at),
                     std::string_view(operation).substr(std::min(kHashDigits, operation.size())));
}

std::string GetEntryText(const Record& record) {
  const values::Value* value = record.Find(kEntry);
  const auto* binary = value == nullptr ? nullptr : value->As<values::Binary>();
  if (binary == nullptr) {
    return GetText(record, kEntry);
  }
  std::string text;
  int result = Z_BUF_ERROR;
  for (std::size_t room = 4096; result == Z_BUF_ERROR && room <= kEntryBytesMax; room *= 4) {
    text.resize(room);
    uLongf size = room;
    result = uncompress(reinterpret_cast<Bytef*>(text.data()), &size,
                        reinterpret_cast<const Bytef*>(binary->bytes.data()), binary->bytes.size());
    text.resize(result == Z_OK ? size : 0);
  }
  return text;
}

Result<Operation> ParseOperation(const Record& record) {
  const auto kind = Named<Kind>(GetText(record, "kind"));
  const auto state = Named<State>(GetText(record, "state"));
  if (!kind.has_value() || !state.has_value() || state == State::kReconciling ||
      !IsId(GetText(record, "id"))) {
    return DamagedRecord(record, "its id, kind or state");
  }
  std::optional<Arrival> arrival;
  if (const std::string& text = GetText(record, kArrival); !text.empty()) {
    const Result<Arrival> parsed = FromJson<Arrival>(text);
    if (!parsed.ok()) {
      return DamagedRecord(record, "what it found on arrival");
    }
    arrival = *parsed;
  }
  return Operation{.id = GetText(record, "id"),
                   .kind = *kind,
                   .state = *state,
                   .principal = GetText(record, "principal"),
                   .key = GetText(record, "key"),
                   .fingerprint = GetText(record, "fingerprint"),
                   .request = GetText(record, "request"),
                   .traceparent = GetText(record, "traceparent"),
                   .begun = GetTime(record, "begun"),
                   .ended = GetTime(record, "ended"),
                   .ended_by = GetText(record, "by"),
                   .entry = GetEntryText(record),
                   .failure = GetText(record, "failure"),
                   .attention = GetText(record, kAttention),
                   .restored = GetText(record, kLane) == kRestoredLane,
                   .arrival = arrival};
}

Result<LedgerEntry> ParseEntry(const Record& record) {
  Result<LedgerEntry> entry = FromJson<LedgerEntry>(GetEntryText(record));
  if (!entry.ok()) {
    return DamagedRecord(record, entry.error().message);
  }
  return entry;
}

Result<LedgerEntry> ParseOrderEntry(const Record& record) {
  Result<LedgerEntry> entry = ParseEntry(record);
  if (entry.ok() && !entry->order.has_value()) {
    return DamagedRecord(record, "its entry has no order");
  }
  return entry;
}

Result<Order> ParseOrder(const Record& record) {
  Result<LedgerEntry> entry = ParseOrderEntry(record);
  if (!entry.ok()) {
    return entry.error();
  }
  return std::move(*entry->order);
}

std::vector<std::string> ListOperations(const Record& order_record, const LedgerEntry& last) {
  std::vector<std::string> operations = SplitIds(GetText(order_record, kBetween));
  operations.insert(operations.begin(), last.aggregate());
  if (last.seq() > 1) {
    operations.push_back(last.operation);
  }
  return operations;
}

Shard ParseShard(const Record& record) {
  Shard shard{.rev = GetNumber(record, "rev"),
              .entries = GetNumber(record, "entries"),
              .corrections = GetNumber(record, kCorrections),
              .resets = GetNumber(record, kResets)};
  for (const auto& [name, member] : Counts::Members()) {
    shard.counts.*member = GetNumber(record, name);
  }
  return shard;
}

Item ParseItem(const std::string& name, const Record& shard_0) {
  return {name, std::clamp<std::int64_t>(GetNumber(shard_0, "shards"), 0, kShardsMax),
          GetText(shard_0, "currency"), GetNumber(shard_0, "revision"),
          GetNumber(shard_0, "removed") != 0};
}

void SetUnlessEmpty(Record& record, const char* name, const std::string& text) {
  if (!text.empty()) {
    record.Set(name, String(text));
  }
}

void SetUnlessZero(Record& record, const char* name, std::int64_t number) {
  if (number != 0) {
    record.Set(name, Number(number));
  }
}

void SetEntry(Record& record, const std::string& text, bool may_compress) {
  if (may_compress && text.size() > kUncompressedBytesMax) {
    uLongf size = compressBound(text.size());
    std::string bytes(size, '\0');
    const int result = compress(reinterpret_cast<Bytef*>(bytes.data()), &size,
                                reinterpret_cast<const Bytef*>(text.data()), text.size());
    HF_CHECK(result == Z_OK, "compression into a buffer of compressBound() succeeds");
    bytes.resize(size);
    record.Set(kEntry, {values::Binary{std::move(bytes)}});
  } else {
    record.Set(kEntry, String(text));
  }
}

Condition NumberIs(const char* name, std::int64_t number) {
  return {name, number == 0 ? Condition::Op::kZero : Condition::Op::kEqual, Number(number)};
}

Condition TextIs(const char* name, const std::string& text) {
  return {name, Condition::Op::kEqual, String(text)};
}

}  // namespace holdfast::orders
