#include "service/core/namespaces/policy.h"

namespace holdfast::core {

const char* GuaranteeName(Guarantee guarantee) {
  return guarantee == Guarantee::kFenced ? "FENCED" : "ADVISORY";
}

std::string ShareLimitText(const char* things) {
  return std::string("the namespace's share of ") + things + " (policy quota_share_percent)";
}

Policy Patched(Policy policy, const PolicyPatch& patch) {
  if (patch.protection.has_value() && *patch.protection != policy.protection) {
    policy.lock_delay = *patch.protection == Guarantee::kFenced ? Duration{} : Policy{}.lock_delay;
  }
  policy.protection = patch.protection.value_or(policy.protection);
  ForEachPolicyField([](const auto& /*field*/, auto& value,
                        const auto& change) { value = change.value_or(value); },
                     policy, patch);
  return policy;
}

void ResetAddedFields(Policy& policy) {
  ForEachPolicyField(
      [](const auto& field, auto& value) { value = field.level > 0 ? field.default_value : value; },
      policy);
}

std::uint32_t FollowBitsOf(const Policy& policy) {
  std::uint32_t bits = 0;
  ForEachPolicyField(
      [&bits](const auto& field, const auto& value) {
        bits |= value != field.default_value ? FollowBitOf(field.level) : 0;
      },
      policy);
  return bits;
}

std::uint32_t FollowBitsOf(const PolicyPatch& patch) {
  std::uint32_t bits = 0;
  ForEachPolicyField(
      [&bits](const auto& field, const auto& value) {
        bits |= value.has_value() ? FollowBitOf(field.level) : 0;
      },
      patch);
  return bits;
}

}  // namespace holdfast::core
