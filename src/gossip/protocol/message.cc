// Encodes, decodes and validates gossip messages. The order of the fields is the wire format.
#include "gossip/protocol/message.h"

#include <algorithm>
#include <array>

#include "common/base/archive.h"

namespace holdfast::gossip {

template <typename A>
void Archive(A& a, Update& x) {
  MemberInfo& info = x.info;
  a(info.name, info.is_node, info.region, info.address, info.client_address, info.cluster,
    x.incarnation, x.state, x.accuser);
}

namespace {

constexpr std::uint32_t kWireVersion = 1;
// This limit leaves room to refute any accepted incarnation with a higher one.
constexpr std::uint64_t kMaxIncarnation = std::uint64_t{1} << 53U;

bool IsValidText(const std::string& text) {
  return text.size() <= kMaxTextBytes &&
         std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
}

bool IsValidUpdate(const Update& update) {
  return IsValid(update.info) && update.incarnation < kMaxIncarnation;
}

}  // namespace

bool IsValid(const MemberInfo& info) {
  return !info.name.empty() && !info.address.empty() && IsValidText(info.name) &&
         IsValidText(info.region) && IsValidText(info.address) &&
         IsValidText(info.client_address) && IsValidText(info.cluster);
}

const char* Name(State state) {
  constexpr std::array kNames{"", "alive", "suspect", "dead", "left"};
  return kNames[static_cast<std::size_t>(state)];
}

std::size_t MaxEncodedSize(const Update& update) {
  constexpr std::size_t kLengthsAndNumbers = 20;
  const MemberInfo& info = update.info;
  return kLengthsAndNumbers + info.name.size() + info.region.size() + info.address.size() +
         info.client_address.size() + info.cluster.size();
}

std::size_t MaxEncodedSize(const Message& message) {
  constexpr std::size_t kLengthsAndNumbers = 22;
  constexpr std::size_t kBucketBytes = 5;
  std::size_t size = kLengthsAndNumbers + MaxEncodedSize(message.from) + message.target.size() +
                     kBucketBytes * message.buckets.size();
  for (const Update& update : message.updates) {
    size += MaxEncodedSize(update);
  }
  return size;
}

std::string Encode(const Message& message) {
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(kWireVersion, message.type, message.from, message.target, message.timestamp,
         message.digest, message.buckets, message.updates);
  return out.Take();
}

std::optional<Message> Decode(std::string_view bytes) {
  ByteReader in(bytes);
  ArchiveReader reader(in);
  std::uint32_t version = 0;
  Message message;
  reader(version);
  if (version == kWireVersion) {
    reader(message.type, message.from, message.target, message.timestamp, message.digest,
           message.buckets, message.updates);
  }
  const bool is_valid = version == kWireVersion && in.ok() && IsValidUpdate(message.from) &&
                        IsValidText(message.target) &&
                        std::all_of(message.updates.begin(), message.updates.end(), IsValidUpdate);
  return is_valid ? std::optional(std::move(message)) : std::nullopt;
}

}  // namespace holdfast::gossip
