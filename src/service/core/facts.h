// Static properties that each command and query declares beside its fields, so that no other code
// needs a list of them.
#pragma once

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

struct CommandFacts {
  // The name in metrics, the audit log and the journal inspector, such as "open_session".
  const char* name = "";
  Lane lane = Lane::kOther;
  bool in_namespace = true;  // If false, Scope() says which namespace the message is about.
  bool takes_space = false;  // Such a command is refused while etcd is nearly full.
  bool engine_only = false;  // No client can send such a command.
  // The feature level that it needs, if it was added to its part later than the part's first level.
  std::uint32_t first_level = 0;
};

struct QueryFacts {
  const char* name = "";
  bool in_namespace = true;
  // Any node responds from its own state, which may be old, and does not forward the query.
  bool local = false;
  bool nodes_only = false;  // Nodes send it to each other, and no front does.
  // The feature level of the first release that can decode it, if that is above its part's.
  std::uint32_t first_level = 0;
};

template <typename... T>
struct Types {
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
using Joined = typename JoinOf<Lists...>::Type;

// Returns the numbers under which the alternatives of a joined list are stored and sent. The parts
// of the first release, whose part number is 0, share the numbers from 1 on. Each later part has a
// range of its own.
template <std::size_t kSize>
constexpr std::array<std::uint32_t, kSize> StoredNumbers(
    std::initializer_list<std::pair<std::uint32_t, std::size_t>> parts) {
  std::array<std::uint32_t, kSize> numbers{};
  std::uint32_t next = 0;
  for (const auto& [part, size] : parts) {
    for (std::uint32_t place = 1; place <= size; ++place) {
      numbers[next] = part == 0 ? next + 1 : (part << 8U) + place;
      ++next;
    }
  }
  return numbers;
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
