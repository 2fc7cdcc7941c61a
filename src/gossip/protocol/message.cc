#include "gossip/protocol/message.h"

#include <algorithm>
#include <array>

#include "common/base/archive.h"

namespace holdfast::gossip {

template <typename A>
void Archive(A& a, Rumour& x) {
  Card& card = x.card;
  a(card.name, card.is_node, card.region, card.address, card.client_address, card.cluster,
    x.incarnation, x.state, x.accuser);
}

namespace {

constexpr std::uint32_t kWireVersion = 1;
// Leaves room to refute it for ever.
constexpr std::uint64_t kIncarnationMax = std::uint64_t{1} << 53U;

bool IsText(const std::string& text) {
  return text.size() <= kTextBytes &&
         std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
}

bool IsSound(const Rumour& rumour) {
  return IsValid(rumour.card) && rumour.incarnation < kIncarnationMax;
}

}  // namespace

bool IsValid(const Card& card) {
  return !card.name.empty() && !card.address.empty() && IsText(card.name) && IsText(card.region) &&
         IsText(card.address) && IsText(card.client_address) && IsText(card.cluster);
}

const char* Name(State state) {
  constexpr std::array kNames{"", "alive", "suspect", "dead", "left"};
  return kNames[static_cast<std::size_t>(state)];
}

std::size_t SizeOf(const Rumour& rumour) {
  constexpr std::size_t kLengthsAndNumbers = 20;
  const Card& card = rumour.card;
  return kLengthsAndNumbers + card.name.size() + card.region.size() + card.address.size() +
         card.client_address.size() + card.cluster.size();
}

std::size_t SizeOf(const Message& message) {
  constexpr std::size_t kLengthsAndNumbers = 22;
  constexpr std::size_t kBucketBytes = 5;
  std::size_t size = kLengthsAndNumbers + SizeOf(message.from) + message.target.size() +
                     kBucketBytes * message.buckets.size();
  for (const Rumour& rumour : message.rumours) {
    size += SizeOf(rumour);
  }
  return size;
}

std::string Encode(const Message& message) {
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(kWireVersion, message.kind, message.from, message.target, message.stamp, message.digest,
         message.buckets, message.rumours);
  return out.Take();
}

std::optional<Message> Decode(std::string_view bytes) {
  ByteReader in(bytes);
  ArchiveReader reader(in);
  std::uint32_t version = 0;
  Message message;
  reader(version);
  if (version == kWireVersion) {
    reader(message.kind, message.from, message.target, message.stamp, message.digest,
           message.buckets, message.rumours);
  }
  const bool sound = version == kWireVersion && in.ok() && IsSound(message.from) &&
                     IsText(message.target) &&
                     std::all_of(message.rumours.begin(), message.rumours.end(), IsSound);
  return sound ? std::optional(std::move(message)) : std::nullopt;
}

}  // namespace holdfast::gossip
