// The final records of requests, packed one after the other into blocks of bytes.
//
// A busy service remembers millions of requests, and most of them are only waiting to expire. They
// expire in the order in which they were packed, so they need no links. A full block never changes,
// which lets a snapshot and another copy of the state refer to it instead of copying it. A packed
// record is the slot of its tenant, followed by a body. Snapshots store that body as it is
// (docs/internals/formats/state.md), so its layout must not change.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "service/core/block_sharer.h"
#include "service/core/requests/record.h"
#include "service/core/slab.h"
#include "service/core/slot_index.h"

namespace holdfast::core {

struct PackedRecord {
  Slot tenant = kNoSlot;
  std::string_view body;
};

// The record must be final.
void PackBody(const Record& record, ByteWriter& out);
// Sets the fields of `record` that a body has.
void UnpackBody(std::string_view body, Record& record);
// Returns a number that differs between nearly all bodies, and that no client can choose. It reads
// only the beginning of the body.
std::uint64_t StampOfBody(std::string_view body);

class PackedRecords {
 public:
  // The packed records of one namespace, oldest first.
  struct Queue {
    std::deque<Slot> blocks;  // Only the last one may not be full.
    std::size_t offset = 0;   // This is where the oldest record begins in the first block.
    std::uint64_t pushed = 0;
    std::uint64_t popped = 0;

    std::uint64_t size() const { return pushed - popped; }
    bool empty() const { return pushed == popped; }
  };

  // The records that a queue had at one moment. Any thread may read them.
  class Copy {
   public:
    // Calls `visit` with each record, oldest first. The bodies live as long as the copy.
    void ForEach(const std::function<void(const PackedRecord&)>& visit) const;

   private:
    friend class PackedRecords;
    std::vector<SharedBlock> blocks_;
    std::size_t offset_ = 0;
  };

  void ShareBlocksThrough(BlockSharer sharer) { sharer_ = std::move(sharer); }

  // Speeds up the pushes of about `count` records. Only Push may be called until EndLoad.
  void BeginLoad(std::size_t count) { filler_.emplace(index_, count); }
  void EndLoad() { filler_.reset(); }
  // The record must be final, and have its hash.
  void Push(Queue& queue, const Record& record);
  // Pushes the stored body at the beginning of `bytes`, and removes it from them. Returns the
  // length of its request ID, or nothing if it is not a valid body.
  std::optional<std::size_t> PushStored(Queue& queue, Slot tenant, std::string_view& bytes);
  // Removes the oldest record, and unpacks it into `out`. The queue must not be empty.
  void Pop(Queue& queue, Record& out);
  // The queue must not be empty.
  Timestamp FirstExpiry(const Queue& queue) const;
  void Prefetch(std::uint64_t hash) const { index_.Prefetch(hash); }
  // Unpacks the record of this request into `out`. Returns false if there is none.
  bool Find(std::uint64_t hash, Slot tenant, std::string_view request_id, Record& out) const;
  Copy CopyOf(const Queue& queue) const;

  std::size_t size() const { return index_.size(); }

 private:
  struct Block {
    std::string growing;  // These are the bytes until the block is full.
    SharedBlock full;

    std::string_view bytes() const { return full != nullptr ? *full : growing; }
  };

  void Append(Queue& queue, std::uint64_t hash, const PackedRecord& record);
  void Seal(Block& block) const;
  std::string_view FrontOf(const Queue& queue) const;

  Slab<Block> blocks_;
  SlotIndex index_;  // A location is the slot of a block and an offset in it.
  std::optional<SlotIndex::Filler> filler_;
  BlockSharer sharer_;
  ByteWriter packed_;  // It is a member so that packing allocates nothing.
};

}  // namespace holdfast::core
