// The messages of the gossip protocol and their encoding. Each message is one UDP datagram
// (docs/internals/formats/agent.md). All functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::gossip {

// With its signature and the UDP and IPv6 headers, a message of this size fits into 1,280 bytes,
// the minimum MTU of IPv6.
inline constexpr std::size_t kMaxMessageBytes = 1200;
// This limit applies to each string in a MemberInfo.
inline constexpr std::size_t kMaxTextBytes = 80;

// Describes a member. Only the member itself changes this, and it then raises its incarnation.
struct MemberInfo {
  std::string name;
  bool is_node = false;  // A member is either a server node or an agent.
  std::string region;
  std::string address;         // The member gossips at this IP:PORT.
  std::string client_address;  // Clients reach a node here. It is empty for an agent.
  std::string cluster;         // This identifies a node's cluster. It is empty for an agent.
  bool operator==(const MemberInfo&) const = default;
};
// Returns whether the name and the address are set, and every string is printable, has no spaces
// and is within the size limit.
bool IsValid(const MemberInfo& info);

// The state of a member. Within one incarnation, a higher value overrides a lower one.
enum class State : std::uint8_t { kAlive = 1, kSuspect, kDead, kLeft };
constexpr bool EnumInRange(State state) {
  return state >= State::kAlive && state <= State::kLeft;
}
constexpr bool IsLive(State state) {
  return state <= State::kSuspect;
}
const char* Name(State state);  // Returns the name in lower case, such as "alive".

// A statement about one member. Only the member itself raises its incarnation, which is how it
// refutes a suspicion.
struct Update {
  MemberInfo info;
  std::uint64_t incarnation = 0;
  State state = State::kAlive;
  // For kSuspect, this is the name hash of a member whose probe failed.
  std::uint32_t accuser = 0;
};

enum class MessageType : std::uint8_t {
  kGossip = 1,  // Carries only updates.
  kPing,        // Asks `target` to send an ack.
  // Reports that `target` responded. That is the sender, or a member that it pinged on request.
  kAck,
  // Asks the receiver to ping `target`, which the first update describes.
  kPingRequest,
  // Reports that `target` has not responded yet. It proves that the sender is reachable.
  kNack,
  // Asks whether the receiver has newer information than the first update.
  kSuspectQuery,
  kSyncRequest,  // Asks for the members in those hash buckets whose digests differ.
  // Carries such members. `timestamp` is 1 in the last message if more are left.
  kSyncResponse,
};
constexpr bool EnumInRange(MessageType type) {
  return type >= MessageType::kGossip && type <= MessageType::kSyncResponse;
}

struct Message {
  MessageType type = MessageType::kGossip;
  // This describes the sender. Responses go to the address in it, which is signed, and not to the
  // source address of the datagram.
  Update from = {};
  std::string target = {};
  // A ping carries the time on its sender's clock, and the ack echoes it. In a sync response,
  // 1 means that more members remain.
  std::uint64_t timestamp = 0;
  // This is the digest of all live members that the sender knows.
  std::uint32_t digest = 0;
  // A sync request carries the sender's digest of each bucket.
  std::vector<std::uint32_t> buckets = {};
  std::vector<Update> updates = {};
};

// These return an upper bound of the encoded size.
std::size_t MaxEncodedSize(const Update& update);
std::size_t MaxEncodedSize(const Message& message);
std::string Encode(const Message& message);
// Returns nullopt if the bytes are not a valid message of this protocol version.
std::optional<Message> Decode(std::string_view bytes);

}  // namespace holdfast::gossip
