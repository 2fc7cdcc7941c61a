// What members say to each other, in one datagram each (docs/formats/agent.md). Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::gossip {

// With its signature and the headers of UDP and IPv6 it fits into the 1,280 bytes of any link.
inline constexpr std::size_t kMessageBytes = 1200;
inline constexpr std::size_t kTextBytes = 80;  // each text of a card

// Who a member is. Only it changes that, under a new incarnation.
struct Card {
  std::string name;
  bool is_node = false;  // else an agent
  std::string region;
  std::string address;         // of its gossip: IP:PORT
  std::string client_address;  // of a node
  std::string cluster;         // of a node
  bool operator==(const Card&) const = default;
};
// Printable, without blanks, not too long; with a name and an address.
bool IsValid(const Card& card);

// Of one incarnation, a later state is the newer word.
enum class State : std::uint8_t { kAlive = 1, kSuspect, kDead, kLeft };
constexpr bool EnumInRange(State state) {
  return state >= State::kAlive && state <= State::kLeft;
}
constexpr bool IsLive(State state) {
  return state <= State::kSuspect;
}
const char* Name(State state);  // "alive"

struct Rumour {
  Card card;
  std::uint64_t incarnation = 0;
  State state = State::kAlive;
  std::uint32_t accuser = 0;  // of a suspect: a hash of the name of one who has probed it in vain
};

enum class Kind : std::uint8_t {
  kNews = 1,  // only rumours
  kPing,      // `target` is to answer
  kAck,       // `target` has answered: the sender itself, or whom it pinged for the receiver
  kPingFor,   // ping `target`, of whom the first rumour tells, for the sender
  kNack,      // `target` has not answered, but the sender is there
  kDoubt,     // does the receiver know better than the first rumour?
  kPull,      // send the members of those buckets that differ
  kPulled,    // some of them; `stamp` is 1 in the last message if there are more
};
constexpr bool EnumInRange(Kind kind) {
  return kind >= Kind::kNews && kind <= Kind::kPulled;
}

struct Message {
  Kind kind = Kind::kNews;
  Rumour from = {};  // answers go to its address, which is signed, and not to that of the datagram
  std::string target = {};
  std::uint64_t stamp = 0;   // of the pinger's own clock, and given back
  std::uint32_t digest = 0;  // of the live members that the sender knows
  std::vector<std::uint32_t> buckets = {};
  std::vector<Rumour> rumours = {};
};

// At most.
std::size_t SizeOf(const Rumour& rumour);
std::size_t SizeOf(const Message& message);
std::string Encode(const Message& message);
// Nothing if it is none of this version.
std::optional<Message> Decode(std::string_view bytes);

}  // namespace holdfast::gossip
