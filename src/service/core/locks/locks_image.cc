#include "service/core/locks/locks_image.h"

#include <algorithm>
#include <numeric>
#include <string_view>

#include "common/base/check.h"

namespace holdfast::core {

LocksImage::LocksImage(const History& history, std::size_t resources, std::size_t slot_limit)
    : history_(history.Copy()), slot_limit_(slot_limit) {
  entries_.reserve(resources);
}

ArchiveWriter LocksImage::AddResource(Slot slot, NamespaceId name_space, const std::string& name) {
  HF_CHECK(slot < slot_limit_, "the slot is below the limit");
  entries_.push_back({encoded_.size(), slot});
  ArchiveWriter writer(encoded_);
  writer(name_space, name);
  return writer;
}

void LocksImage::Write(Saver& saver) const {
  const Positions positions = WriteResources(saver);
  WriteHistory(saver, positions);
  for (const SessionLists& session : sessions_) {
    saver(std::uint64_t{session.holds.size()}, std::uint64_t{session.waits.size()});
    for (const SessionLists::Hold& hold : session.holds) {
      saver(positions[hold.resource]);
      if (hold.shared_token != 0) {
        saver(hold.shared_token);
      }
    }
    for (const WaiterId waiter : session.waits) {
      saver(waiter);
    }
  }
}

LocksImage::Positions LocksImage::WriteResources(Saver& saver) const {
  const std::string_view encoded = encoded_.bytes();
  const auto key_of = [&](std::uint32_t entry) {
    ByteReader in(encoded.substr(entries_[entry].begin));
    const auto name_space = static_cast<NamespaceId>(in.Varint());
    return ResourceKeyView(name_space, in.String());
  };
  std::vector<std::uint32_t> order(entries_.size());
  std::iota(order.begin(), order.end(), 0);
  // A merge sort needs fewer comparisons, each of which reads two resources.
  std::stable_sort(order.begin(), order.end(),
                   [&](std::uint32_t a, std::uint32_t b) { return key_of(a) < key_of(b); });
  saver(std::uint64_t{order.size()});
  Positions positions(slot_limit_);
  std::uint32_t position = 0;
  for (const std::uint32_t entry : order) {
    const std::size_t begin = entries_[entry].begin;
    const std::size_t end = entry + 1 < order.size() ? entries_[entry + 1].begin : encoded.size();
    saver.AddEncoded(encoded.substr(begin, end - begin));
    positions[entries_[entry].slot] = position++;
  }
  return positions;
}

void LocksImage::WriteHistory(Saver& saver, const Positions& positions) const {
  saver(history_.first(), std::uint64_t{history_.size()});
  for (std::uint64_t position = history_.first(); history_.Has(position); ++position) {
    const Transition& transition = history_.At(position);
    const std::optional<std::uint32_t> holders = transition.shared_holders();
    const int cause =
        static_cast<int>(transition.cause) + (holders ? Transition::kStoredAsShared : 0);
    saver(transition.index, transition.at, static_cast<std::uint8_t>(cause), transition.token,
          transition.lease_id, history_.OwnerOf(transition), history_.ReasonOf(transition),
          positions[transition.resource], transition.previous);
    if (holders.has_value()) {
      saver(*holders);
    }
  }
}

}  // namespace holdfast::core
