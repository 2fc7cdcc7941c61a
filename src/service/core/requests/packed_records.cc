#include "service/core/requests/packed_records.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <utility>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

// With the zero that ends a string, a block is exactly one of the allocator's sizes.
constexpr unsigned kOffsetBits = 13;
constexpr std::size_t kBlockBytesMax = (std::size_t{1} << kOffsetBits) - 1;
constexpr std::size_t kTenantBytesMax = 5;  // A slot is a varint.

// Every body begins with this, as it is in memory.
struct [[gnu::packed]] FixedFields {
  Duration::rep expires_at;
  std::uint64_t fingerprint;
  std::uint64_t canceller;
  Id128 capability;
  RecordKind kind;
  RefusalCode code;
};
static_assert(sizeof(FixedFields) == 42 && std::endian::native == std::endian::little,
              "the fields are stored as they are in memory");

// Most request IDs are made of hexadecimal digits, of which two fit into one byte. The lowest bit
// of the length says whether they were packed in that way.
void PackRequestId(std::string_view id, ByteWriter& out) {
  std::array<std::uint8_t, kRequestIdBytesMax / 2> bytes{};
  const std::size_t size = id.size() / 2;
  if (size <= bytes.size() && DecodeHex(id, std::span(bytes).first(size))) {
    out.PutVarint(size << 1U | 1U);
    out.PutRaw(bytes.data(), size);
  } else {
    out.PutVarint(id.size() << 1U);
    out.PutRaw(id.data(), id.size());
  }
}

// The fields of a body after the fixed ones.
struct VariableFields {
  Token token = 0;
  WaiterId waiter = 0;
  bool is_hex = false;
  std::string_view id;   // These are the bytes as they are stored.
  std::size_t size = 0;  // This is the size of the whole body, or 0 if it is incomplete.
};

// Unlike ByteReader, this is inlined for numbers of any length, which a restart reads millions of.
// Returns false if the number is incomplete or too long.
[[gnu::always_inline]] inline bool TakeVarint(std::string_view& bytes, std::uint64_t& value) {
  value = 0;
  for (unsigned shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    value |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) {
      return true;
    }
  }
  return false;
}

[[gnu::always_inline]] inline VariableFields ReadVariableFields(std::string_view bytes) {
  VariableFields fields;
  std::string_view rest = bytes.substr(std::min(sizeof(FixedFields), bytes.size()));
  std::uint64_t length = 0;
  if (TakeVarint(rest, fields.token) && TakeVarint(rest, fields.waiter) &&
      TakeVarint(rest, length) && length >> 1U <= rest.size()) {
    fields.is_hex = (length & 1U) != 0;
    fields.id = rest.substr(0, length >> 1U);
    fields.size = bytes.size() - rest.size() + fields.id.size();
  }
  return fields;
}

FixedFields ReadFixedFields(std::string_view body) {
  FixedFields fixed{};
  std::memcpy(&fixed, body.data(), sizeof fixed);
  return fixed;
}

using IdBuffer = std::array<char, kRequestIdBytesMax>;

// The result may point into `buffer`.
std::string_view RequestIdOf(const VariableFields& fields, IdBuffer& buffer) {
  if (!fields.is_hex) {
    return fields.id;
  }
  EncodeHex({reinterpret_cast<const std::uint8_t*>(fields.id.data()), fields.id.size()},
            buffer.data());
  return {buffer.data(), 2 * fields.id.size()};
}

// Removes the record at the beginning of `bytes`, which are those of a block.
PackedRecord TakeRecord(std::string_view& bytes) {
  std::uint64_t tenant = 0;
  TakeVarint(bytes, tenant);
  const PackedRecord record{static_cast<Slot>(tenant),
                            bytes.substr(0, ReadVariableFields(bytes).size)};
  HF_CHECK(!record.body.empty(), "a packed record is complete");
  bytes.remove_prefix(record.body.size());
  return record;
}

// Sets the stored fields of `record` from the beginning of `bytes`, and returns the bytes after it.
std::string_view Unpack(std::string_view bytes, Record& record) {
  const PackedRecord packed = TakeRecord(bytes);
  record.tenant = packed.tenant;
  UnpackBody(packed.body, record);
  return bytes;
}

SlotIndex::Location LocationOf(Slot block, std::size_t offset) {
  return SlotIndex::Location{block} << kOffsetBits | offset;
}

}  // namespace

void PackBody(const Record& record, ByteWriter& out) {
  HF_CHECK(IsFinal(record), "only a final record is packed");
  const FixedFields fixed{record.expires_at.time_since_epoch().count(),
                          record.fingerprint,
                          record.canceller,
                          record.capability,
                          record.kind,
                          record.code};
  out.PutRaw(&fixed, sizeof fixed);
  out.PutVarint(record.token);
  out.PutVarint(record.waiter);
  PackRequestId(record.request_id, out);
}

void UnpackBody(std::string_view body, Record& record) {
  const FixedFields fixed = ReadFixedFields(body);
  const VariableFields fields = ReadVariableFields(body);
  record.expires_at = Timestamp(Duration(Duration::rep{fixed.expires_at}));
  record.fingerprint = fixed.fingerprint;
  record.canceller = fixed.canceller;
  record.capability = fixed.capability;
  record.kind = fixed.kind;
  record.code = fixed.code;
  record.token = fields.token;
  record.waiter = fields.waiter;
  IdBuffer buffer;
  record.request_id.assign(RequestIdOf(fields, buffer));
}

std::uint64_t StampOfBody(std::string_view body) {
  const FixedFields fixed = ReadFixedFields(body);
  return Mix64(static_cast<std::uint64_t>(fixed.expires_at) ^ fixed.fingerprint ^
               Load64(body.data() + offsetof(FixedFields, capability)));
}

void PackedRecords::Copy::ForEach(const std::function<void(const PackedRecord&)>& visit) const {
  std::size_t offset = offset_;
  for (const SharedBlock& block : blocks_) {
    std::string_view rest = std::string_view(*block).substr(std::exchange(offset, 0));
    while (!rest.empty()) {
      visit(TakeRecord(rest));
    }
  }
}

void PackedRecords::Push(Queue& queue, const Record& record) {
  packed_.Clear();
  PackBody(record, packed_);
  Append(queue, record.hash, {record.tenant, packed_.bytes()});
}

[[gnu::flatten]] std::optional<std::size_t> PackedRecords::PushStored(Queue& queue, Slot tenant,
                                                                      std::string_view& bytes) {
  const VariableFields fields = ReadVariableFields(bytes);
  if (fields.size == 0 ||
      fields.id.size() > (fields.is_hex ? kRequestIdBytesMax / 2 : kStoredRequestIdBytesMax)) {
    return std::nullopt;
  }
  if (const FixedFields fixed = ReadFixedFields(bytes);
      !EnumInRange(fixed.code) || !IsDecided(fixed.kind, fixed.code)) {
    return std::nullopt;
  }
  IdBuffer buffer;
  const std::string_view id = RequestIdOf(fields, buffer);
  Append(queue, HashOfRequest(tenant, id), {tenant, bytes.substr(0, fields.size)});
  bytes.remove_prefix(fields.size);
  return id.size();
}

void PackedRecords::Append(Queue& queue, std::uint64_t hash, const PackedRecord& record) {
  const std::size_t size = kTenantBytesMax + record.body.size();
  HF_CHECK(size <= kBlockBytesMax, "a record fits into a block");
  if (queue.blocks.empty() || blocks_[queue.blocks.back()].growing.size() + size > kBlockBytesMax) {
    if (!queue.blocks.empty()) {
      Seal(blocks_[queue.blocks.back()]);
    }
    queue.blocks.push_back(blocks_.Add());
    blocks_[queue.blocks.back()].growing.reserve(kBlockBytesMax);
  }
  std::string& bytes = blocks_[queue.blocks.back()].growing;
  const SlotIndex::Location location = LocationOf(queue.blocks.back(), bytes.size());
  if (filler_.has_value()) {
    filler_->Insert(hash, location);
  } else {
    index_.Insert(hash, location);
  }
  Slot tenant = record.tenant;
  for (; tenant >= 0x80; tenant >>= 7U) {
    bytes.push_back(static_cast<char>(tenant | 0x80U));
  }
  bytes.push_back(static_cast<char>(tenant));
  bytes += record.body;
  ++queue.pushed;
}

void PackedRecords::Seal(Block& block) const {
  SharedBlock full = std::make_shared<const std::string>(std::move(block.growing));
  block.growing.clear();
  block.full = sharer_ ? sharer_(std::move(full)) : std::move(full);
}

std::string_view PackedRecords::FrontOf(const Queue& queue) const {
  HF_CHECK(!queue.empty(), "the queue has a record");
  return blocks_[queue.blocks.front()].bytes().substr(queue.offset);
}

Timestamp PackedRecords::FirstExpiry(const Queue& queue) const {
  ByteReader in(FrontOf(queue));
  in.Varint();  // The body follows the tenant.
  const FixedFields fixed = ReadFixedFields(in.rest());
  return Timestamp(Duration(Duration::rep{fixed.expires_at}));
}

void PackedRecords::Pop(Queue& queue, Record& out) {
  HF_CHECK(!filler_.has_value(), "the load has ended");
  const std::string_view front = FrontOf(queue);
  const std::string_view rest = Unpack(front, out);
  index_.Erase(HashOfRequest(out.tenant, out.request_id),
               LocationOf(queue.blocks.front(), queue.offset));
  queue.offset += front.size() - rest.size();
  ++queue.popped;
  if (rest.empty()) {
    // Assigning an empty string, as Free does, would keep the memory of a block that is not full.
    std::string().swap(blocks_[queue.blocks.front()].growing);
    blocks_.Free(queue.blocks.front());
    queue.blocks.pop_front();
    queue.offset = 0;
  }
}

bool PackedRecords::Find(std::uint64_t hash, Slot tenant, std::string_view request_id,
                         Record& out) const {
  HF_CHECK(!filler_.has_value(), "the load has ended");
  return index_.Find(hash, [&](SlotIndex::Location location) {
    const Block& block = blocks_[static_cast<Slot>(location >> kOffsetBits)];
    Unpack(block.bytes().substr(location & kBlockBytesMax), out);
    return out.tenant == tenant && out.request_id == request_id;
  }) != 0;
}

PackedRecords::Copy PackedRecords::CopyOf(const Queue& queue) const {
  Copy copy;
  copy.offset_ = queue.offset;
  copy.blocks_.reserve(queue.blocks.size());
  for (const Slot slot : queue.blocks) {
    const Block& block = blocks_[slot];
    copy.blocks_.push_back(
        block.full != nullptr ? block.full : std::make_shared<const std::string>(block.growing));
  }
  return copy;
}

}  // namespace holdfast::core
