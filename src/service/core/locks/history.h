// The last transitions of all resources, in one bounded ring: who held what, and how it ended. A
// lock that nobody uses any more costs nothing once its transitions have left the ring. It also
// answers "how did this lease end?" for late releases.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/limits.h"
#include "service/core/outcome.h"
#include "service/core/slab.h"

namespace holdfast::core {

struct Transition {
  // A snapshot adds this to the cause of a shared hold, and appends the number of holders.
  static constexpr std::uint8_t kStoredAsShared = 64;

  std::uint64_t index = 0;  // of the batch
  WallTime at{};
  Token token = 0;
  Id128 lease_id{};
  std::uint64_t previous = 0;  // position of the resource's transition before, 0: none
  Slot resource = kNoSlot;
  Cause cause = Cause::kNone;  // kAcquired and kHandedOver begin a lease, the others end it
  // It is 0 for an exclusive hold, and otherwise one more than shared_holders().
  std::uint32_t holders_plus_one : 24 = 0;
  // History keeps the owner, and after it the reason of a break, outside of the transition.
  std::uint16_t owner_bytes = 0;
  std::uint16_t reason_bytes = 0;
  std::uint32_t text_at = 0;

  // For a shared hold, returns how many there were after the transition.
  std::optional<std::uint32_t> shared_holders() const {
    return holders_plus_one == 0 ? std::nullopt
                                 : std::optional<std::uint32_t>(holders_plus_one - 1);
  }
  void SetSharedHolders(std::optional<std::uint32_t> holders) {
    holders_plus_one = holders.has_value() ? (*holders + 1) & 0xff'ffffU : 0;
  }
};
static_assert(sizeof(Transition) <= 64, "a transition takes one cache line");

class History {
 public:
  bool full() const { return size_ == kTransitionsMax; }
  // Returns whether a transition can have this owner and this reason. The texts of a full ring then
  // have at most 2 GiB, so an offset has 32 bits.
  static bool Fits(std::string_view owner, std::string_view reason) {
    constexpr std::size_t kTextBytesMax = 4096;
    return owner.size() <= kTextBytesMax && reason.size() <= kTextBytesMax;
  }
  // Not while full. Positions start at 1 and only rise.
  void Add(Transition transition, std::string_view owner, std::string_view reason) {
    HF_CHECK(!full(), "the oldest transition is dropped first");
    HF_CHECK(Fits(owner, reason), "texts are bounded");
    transition.owner_bytes = static_cast<std::uint16_t>(owner.size());
    transition.reason_bytes = static_cast<std::uint16_t>(reason.size());
    transition.text_at = texts_begin_ + static_cast<std::uint32_t>(texts_.size());
    texts_.insert(texts_.end(), owner.begin(), owner.end());
    if (!reason.empty()) {
      texts_.insert(texts_.end(), reason.begin(), reason.end());
    }
    const std::uint64_t position = first_ + size_++;
    auto& chunk = chunks_[ChunkOf(position)];
    if (chunk == nullptr || position % kChunk == 0) {
      chunk = std::make_shared<Chunk>();
    }
    (*chunk)[position % kChunk] = transition;
  }
  std::string OwnerOf(const Transition& transition) const {
    return TextAt(transition.text_at, transition.owner_bytes);
  }
  std::string ReasonOf(const Transition& transition) const {
    return TextAt(transition.text_at + transition.owner_bytes, transition.reason_bytes);
  }
  bool Has(std::uint64_t position) const { return position >= first_ && position < first_ + size_; }
  const Transition& At(std::uint64_t position) const {
    return (*chunks_[ChunkOf(position)])[position % kChunk];
  }
  std::size_t size() const { return size_; }
  std::uint64_t first() const { return first_; }
  std::uint64_t last() const { return first_ + size_ - 1; }
  // Removes the oldest, and gives the resource that it belonged to.
  Slot DropOldest() {
    const Transition& oldest = At(first_);
    const std::uint32_t bytes = std::uint32_t{oldest.owner_bytes} + oldest.reason_bytes;
    texts_.erase(texts_.begin(), texts_.begin() + bytes);
    texts_begin_ += bytes;
    ++first_;
    --size_;
    return oldest.resource;
  }
  void Restore(std::uint64_t first) { first_ = first; }
  // Returns a copy that any thread may read. It shares the chunks that are full.
  History Copy() const {
    History copy(*this);
    if (size_ > 0) {
      copy.chunks_[ChunkOf(last())] = std::make_shared<Chunk>(*chunks_[ChunkOf(last())]);
    }
    return copy;
  }

 private:
  static constexpr std::uint64_t kChunk = 1024;
  static constexpr std::uint64_t kChunks = kTransitionsMax / kChunk + 1;
  static_assert(kTransitionsMax % kChunk == 0);
  using Chunk = std::array<Transition, kChunk>;
  static std::uint64_t ChunkOf(std::uint64_t position) { return position / kChunk % kChunks; }
  std::string TextAt(std::uint32_t at, std::uint16_t bytes) const {
    const auto begin = texts_.begin() + (at - texts_begin_);
    return {begin, begin + bytes};
  }

  // A ring in chunks, so that growing moves nothing. A full chunk never changes: the ring has a
  // spare place, so a chunk is replaced only after all of its transitions were dropped.
  std::array<std::shared_ptr<Chunk>, kChunks> chunks_;
  std::uint64_t first_ = 1;
  std::size_t size_ = 0;
  // The texts of all transitions, oldest first. Their offsets wrap around at 32 bits.
  std::deque<char> texts_;
  std::uint32_t texts_begin_ = 0;
};

}  // namespace holdfast::core
