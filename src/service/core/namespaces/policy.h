// A namespace's policy: replicated, changed by command only, never by node configuration.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "common/base/policy_fields.h"
#include "common/base/time.h"

namespace holdfast::core {

// What a grant protects. Advisory: the resource does not check tokens. Fenced: the namespace's
// owner declares that its resources refuse tokens below the highest that they have seen.
enum class Guarantee : std::uint8_t { kAdvisory = 1, kFenced = 2 };
constexpr bool EnumInRange(Guarantee value) {
  return value == Guarantee::kAdvisory || value == Guarantee::kFenced;
}

const char* GuaranteeName(Guarantee guarantee);  // "FENCED"

// common/base/policy_fields.h has the fields of both structs.
struct Policy {
  Guarantee protection = Guarantee::kAdvisory;
#define HOLDFAST_MEMBER(Type, name, default_value, ...) Type name = default_value;
  HOLDFAST_POLICY_FIELDS(HOLDFAST_MEMBER, HOLDFAST_MEMBER)
#undef HOLDFAST_MEMBER

  bool operator==(const Policy&) const = default;
};

// The feature level that added the share of a namespace to stored and sent messages.
inline constexpr std::uint32_t kQuotaShareLevel = 7;
// A new namespace starts with this. The default of the field is 100, because stored policies omit
// it.
inline constexpr std::uint32_t kNewQuotaSharePercent = 25;

// Names the limit behind a refusal. `things` is what the namespace has too many of, like "plans".
std::string ShareLimitText(const char* things);

// Fields to change; absent ones stay.
struct PolicyPatch {
  std::optional<Guarantee> protection;
#define HOLDFAST_MEMBER(Type, name, ...) std::optional<Type> name;
  HOLDFAST_POLICY_FIELDS(HOLDFAST_MEMBER, HOLDFAST_MEMBER)
#undef HOLDFAST_MEMBER
};

// The policy with the patch applied. Going to `fenced` without naming a lock-delay sets it to 0,
// going to `advisory` without naming one sets it to 10 s.
Policy Patched(Policy policy, const PolicyPatch& patch);

// Gives their defaults to the fields that the first stored form of a policy did not have.
void ResetAddedFields(Policy& policy);

// The feature levels at which fields were added begin here, and end with kLastPolicyLevel.
inline constexpr std::uint32_t kFirstPolicyLevel = 5;
inline constexpr std::uint32_t kLastPolicyLevel = [] {
  std::uint32_t last = 0;
  ForEachPolicyField([&last](const auto& field) { last = std::max(last, field.level); });
  return last;
}();

// Policies are stored in the middle of other records, so fields cannot simply be appended. The
// stored protection has this bit if the fields of a level follow. Earlier releases reject it.
constexpr std::uint32_t FollowBitOf(std::uint32_t level) {
  return level == 0 ? 0 : 1U << (level - 1);
}
inline constexpr std::uint32_t kFollowBits =
    FollowBitOf(kLastPolicyLevel + 1) - FollowBitOf(kFirstPolicyLevel);

// Returns the bits of the levels whose fields must be stored.
std::uint32_t FollowBitsOf(const Policy& policy);
std::uint32_t FollowBitsOf(const PolicyPatch& patch);

// Returns the protection of a stored value, and fails the reader if there is none.
template <typename Reader>
Guarantee ProtectionIn(Reader& reader, std::uint32_t head) {
  const std::uint32_t number = head & ~kFollowBits;
  if (number > UINT8_MAX || !EnumInRange(static_cast<Guarantee>(number))) {
    reader.Fail();
    return Guarantee::kAdvisory;
  }
  return static_cast<Guarantee>(number);
}

// Writes or reads the fields of a Policy or a PolicyPatch that came with one feature level.
template <typename A, typename AnyPolicy>
void ArchiveFieldsOfLevel(A& a, AnyPolicy& p, std::uint32_t level) {
  ForEachPolicyField(
      [&](const auto& field, auto& value) {
        if (field.level == level) {
          a(value);
        }
      },
      p);
}

template <typename A, typename AnyPolicy>
void ArchiveFieldsAfterHead(A& a, AnyPolicy& p, std::uint32_t head) {
  ArchiveFieldsOfLevel(a, p, 0);
  for (std::uint32_t level = kFirstPolicyLevel; level <= kLastPolicyLevel; ++level) {
    if ((head & FollowBitOf(level)) != 0) {
      ArchiveFieldsOfLevel(a, p, level);
    }
  }
}

template <typename A>
void Archive(A& a, Policy& p) {
  std::uint32_t head = static_cast<std::uint32_t>(p.protection) | FollowBitsOf(p);
  a(head);
  if constexpr (A::kReading) {
    p = Policy{.protection = ProtectionIn(a, head)};
  }
  ArchiveFieldsAfterHead(a, p, head);
}

template <typename A>
void Archive(A& a, PolicyPatch& p) {
  const std::uint32_t bits =
      static_cast<std::uint32_t>(p.protection.value_or(Guarantee{})) | FollowBitsOf(p);
  std::optional<std::uint32_t> head = bits == 0 ? std::nullopt : std::optional(bits);
  a(head);
  if constexpr (A::kReading) {
    p = {};
    if (head.has_value() && (*head == 0 || (*head & ~kFollowBits) != 0)) {
      p.protection = ProtectionIn(a, *head);
    }
  }
  ArchiveFieldsAfterHead(a, p, head.value_or(0));
}

}  // namespace holdfast::core
