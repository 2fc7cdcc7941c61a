// Static properties that each command and query declares beside its fields, so that no other code
// needs a list of them.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <type_traits>
#include <utility>
#include <variant>

namespace holdfast::core {

// The lanes, in the order in which a batch applies them. Renewals are admitted and applied before
// expiries, so that a lease that was renewed in time does not end. The takes of central pools come
// last and have a queue of their own, so that a flood of them does not delay locks.
enum class Lane : std::uint8_t { kSessionRenewal, kRenewal, kOther, kTake };

constexpr bool IsRenewalLane(Lane lane) {
  return lane == Lane::kSessionRenewal || lane == Lane::kRenewal;
}

// What an agent does with the request of a local process.
enum class AtAgent : std::uint8_t {
  kUndeclared,
  kForward,  // It passes the request on. A lease ID in it is replaced by the one at the service.
  kHandle,   // One of the handlers in agent/sessions has an overload for it.
  kRefuse,   // The request needs the node that its client talks to.
};

// What a caller shows by its secret ID, in the member `lease_id` or `session_id` of a command.
// Such a command also has the alias `Report`, which names the outcome whose `cause` says how that
// lease or session has ended. Agents create that outcome, and regions correct it after a move.
enum class Held : std::uint8_t { kUndeclared, kNothing, kLease, kSession };

struct CommandFacts {
  // The name in metrics, the audit log and the journal inspector, such as "open_session".
  const char* name = "";
  // These two have no safe default, so every command that a client can send must set them.
  AtAgent at_agent = AtAgent::kUndeclared;
  Held caller_holds = Held::kUndeclared;
  bool for_users = false;  // Otherwise it needs an administrator.
  bool grants = false;     // Whether it can issue a fencing token.
  Lane lane = Lane::kOther;
  bool in_namespace = true;  // If false, Scope() says which namespace the message is about.
  bool takes_space = false;  // Such a command is refused while etcd is nearly full.
  bool engine_only = false;  // No client can send such a command.
  // The feature level that it needs, if that is above kFeatureLevelMin and its part's first level.
  std::uint32_t first_level = 0;
};

struct QueryFacts {
  const char* name = "";
  AtAgent at_agent = AtAgent::kUndeclared;  // Every query must set it.
  bool for_admins = false;
  bool in_namespace = true;
  // Any node responds from its own state, which may be old, and does not forward the query.
  bool local = false;
  bool nodes_only = false;  // Nodes send it to each other, and no front does.
  // The feature level that a peer needs to decode it, as for a command.
  std::uint32_t first_level = 0;
};

// clang-format off
template <typename Body> concept DrawsId = requires { &Body::DrawnId; };
template <typename Body> concept HasLeaseId = requires { &Body::lease_id; };
template <typename Body> concept HasSessionId = requires { &Body::session_id; };
template <typename Body> concept HasReport = requires { &Body::Report::cause; };
// clang-format on

// Whether the facts of a command are complete, and agree with its members.
template <typename Body>
constexpr bool IsDeclaredCommand() {
  constexpr CommandFacts kFacts = Body::kFacts;
  if (kFacts.engine_only || kFacts.at_agent == AtAgent::kUndeclared) {
    return kFacts.engine_only;
  }
  switch (kFacts.caller_holds) {
    case Held::kUndeclared:
      break;
    case Held::kNothing:
      return DrawsId<Body> || (!HasLeaseId<Body> && !HasSessionId<Body>);
    case Held::kLease:
      return HasLeaseId<Body> && HasReport<Body>;
    case Held::kSession:
      // The sessions of local processes exist only in their agent.
      return HasSessionId<Body> && HasReport<Body> && kFacts.at_agent != AtAgent::kForward;
  }
  return false;
}

// A stored message does not say how long it is, so a released one cannot simply gain a field. One
// that has gained fields defines AddedFieldsLevel(), which returns the feature level of the latest
// such field that is set, or 0. It is then stored under another tag, which earlier releases reject.
// service/core/fields.h has the other half. A response with fields of several levels takes the
// level of its reader, and ignores the fields above that.
template <typename Message>
constexpr std::uint32_t AddedFieldsLevelOf([[maybe_unused]] const Message& message,
                                           [[maybe_unused]] std::uint32_t reader_level = ~0U) {
  if constexpr (requires { message.AddedFieldsLevel(reader_level); }) {
    return message.AddedFieldsLevel(reader_level);
  } else if constexpr (requires { message.AddedFieldsLevel(); }) {
    return message.AddedFieldsLevel();
  } else {
    return 0;
  }
}

template <typename... T>
struct Types {
  using List = Types;
  using Variant = std::variant<T...>;
  static constexpr std::size_t kSize = sizeof...(T);

  // Returns the position of a type in the list, or kSize if it is not there.
  template <typename Wanted>
  static constexpr std::size_t IndexOf() {
    std::size_t index = 0;
    for (const bool same : {std::is_same_v<Wanted, T>...}) {
      if (same) {
        break;
      }
      ++index;
    }
    return index;
  }
};

template <typename...>
struct JoinOf;
template <typename... A>
struct JoinOf<Types<A...>> {
  using Type = Types<A...>;
};
template <typename... A, typename... B, typename... Rest>
struct JoinOf<Types<A...>, Types<B...>, Rest...> : JoinOf<Types<A..., B...>, Rest...> {};

// Joins the lists of the parts, in the order of the parts.
template <typename... Lists>
using Joined = typename JoinOf<typename Lists::List...>::Type;

// A message and the number under which it is stored and sent, which never changes. The parts of the
// first release share the tags from 1 to 255. Each later part has those above 256 times its number.
template <std::uint16_t kNumber, typename Message>
struct Tag {};

template <typename...>
struct Tagged;
template <std::uint16_t... kNumber, typename... Message>
struct Tagged<Tag<kNumber, Message>...> : Types<Message...> {
  static constexpr std::array<std::uint32_t, sizeof...(Message)> kTags{kNumber...};
};

// Returns the tag of each alternative of Joined<Lists...>.
template <typename... Lists>
constexpr auto TagsOf() {
  std::array<std::uint32_t, (Lists::kSize + ...)> tags{};
  auto next = tags.begin();
  ((next = std::copy(Lists::kTags.begin(), Lists::kTags.end(), next)), ...);
  return tags;
}

template <std::size_t kSize>
constexpr bool AreDistinct(const std::array<std::uint32_t, kSize>& tags) {
  return std::all_of(tags.begin(), tags.end(), [&](std::uint32_t tag) {
    return std::count(tags.begin(), tags.end(), tag) == 1;
  });
}

// Returns, for each alternative of a joined list, the first feature level of its part.
template <std::size_t kSize>
constexpr std::array<std::uint32_t, kSize> LevelsOf(
    std::initializer_list<std::pair<std::uint32_t, std::size_t>> parts) {
  std::array<std::uint32_t, kSize> levels{};
  std::size_t next = 0;
  for (const auto& [level, size] : parts) {
    for (std::size_t place = 0; place < size; ++place) {
      levels[next++] = level;
    }
  }
  return levels;
}

}  // namespace holdfast::core
