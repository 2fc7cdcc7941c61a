#include "service/core/requests/packed_records.h"

#include <array>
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

// Every packed record begins with this, as it is in memory.
struct [[gnu::packed]] FixedFields {
  Duration::rep expires_at;
  std::uint64_t fingerprint;
  std::uint64_t canceller;
  Id128 capability;
  RecordKind kind;
  RefusalCode code;
};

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

void UnpackRequestId(ByteReader& in, std::string& id) {
  const std::uint64_t length = in.Varint();
  const std::size_t size = length >> 1U;
  if ((length & 1U) == 0) {
    id.resize(size);
    in.Raw(id.data(), size);
    return;
  }
  std::array<std::uint8_t, kRequestIdBytesMax / 2> bytes{};
  const std::span<std::uint8_t> used = std::span(bytes).first(size);
  in.Raw(used.data(), size);
  id.resize(2 * size);
  EncodeHex(used, id.data());
}

void Pack(const Record& record, ByteWriter& out) {
  const FixedFields fixed{record.expires_at.time_since_epoch().count(),
                          record.fingerprint,
                          record.canceller,
                          record.capability,
                          record.kind,
                          record.code};
  out.PutRaw(&fixed, sizeof fixed);
  out.PutVarint(record.tenant);
  out.PutVarint(record.token);
  out.PutVarint(record.waiter);
  PackRequestId(record.request_id, out);
}

// Sets the stored fields of `record` from the beginning of `bytes`, and returns the bytes after it.
std::string_view Unpack(std::string_view bytes, Record& record) {
  ByteReader in(bytes);
  FixedFields fixed{};
  in.Raw(&fixed, sizeof fixed);
  record.expires_at = Timestamp(Duration(Duration::rep{fixed.expires_at}));
  record.fingerprint = fixed.fingerprint;
  record.canceller = fixed.canceller;
  record.capability = fixed.capability;
  record.kind = fixed.kind;
  record.code = fixed.code;
  record.tenant = static_cast<Slot>(in.Varint());
  record.token = in.Varint();
  record.waiter = in.Varint();
  UnpackRequestId(in, record.request_id);
  HF_CHECK(in.ok(), "a packed record is complete");
  return in.rest();
}

SlotIndex::Location LocationOf(Slot block, std::size_t offset) {
  return SlotIndex::Location{block} << kOffsetBits | offset;
}

}  // namespace

void PackedRecords::Copy::ForEach(const std::function<void(const Record&)>& visit) const {
  Record record;
  std::size_t offset = offset_;
  for (const SharedBlock& block : blocks_) {
    std::string_view rest = std::string_view(*block).substr(std::exchange(offset, 0));
    while (!rest.empty()) {
      rest = Unpack(rest, record);
      visit(record);
    }
  }
}

void PackedRecords::Push(Queue& queue, const Record& record) {
  HF_CHECK(IsFinal(record), "only a final record is packed");
  packed_.Clear();
  Pack(record, packed_);
  HF_CHECK(packed_.size() <= kBlockBytesMax, "a record fits into a block");
  if (queue.blocks.empty() ||
      blocks_[queue.blocks.back()].growing.size() + packed_.size() > kBlockBytesMax) {
    if (!queue.blocks.empty()) {
      Seal(blocks_[queue.blocks.back()]);
    }
    queue.blocks.push_back(blocks_.Add());
    blocks_[queue.blocks.back()].growing.reserve(kBlockBytesMax);
  }
  std::string& bytes = blocks_[queue.blocks.back()].growing;
  const SlotIndex::Location location = LocationOf(queue.blocks.back(), bytes.size());
  if (filler_.has_value()) {
    filler_->Insert(record.hash, location);
  } else {
    index_.Insert(record.hash, location);
  }
  bytes += packed_.bytes();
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
  FixedFields fixed{};
  std::memcpy(&fixed, FrontOf(queue).data(), sizeof fixed);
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
