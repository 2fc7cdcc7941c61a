// The commands, outcomes, queries and views of namespaces.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/namespaces/policy.h"
#include "service/core/terms.h"

namespace holdfast::core {

enum class NamespaceVerb : std::uint8_t { kCreate = 1, kSet = 2, kDelete = 3 };
constexpr bool EnumInRange(NamespaceVerb verb) {
  return verb >= NamespaceVerb::kCreate && verb <= NamespaceVerb::kDelete;
}

struct ChangeNamespace {
  static constexpr CommandFacts kFacts{.name = "change_namespace",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kNothing,
                                       .in_namespace = false};
  NamespaceVerb verb = NamespaceVerb::kSet;
  std::string name;
  PolicyPatch patch;

  const char* Name() const;  // "create_namespace"
  const std::string* Subject() const { return nullptr; }
  const std::string* Scope() const { return &name; }
};

enum class NamespaceResult : std::uint8_t {
  kOk = 1,
  kNotFound = 2,
  kExists = 3,
  kNotEmpty = 4,
  kLimit = 5
};
constexpr bool EnumInRange(NamespaceResult result) {
  return result >= NamespaceResult::kOk && result <= NamespaceResult::kLimit;
}
const char* NamespaceResultName(NamespaceResult result);  // "NAMESPACE_EXISTS"

// kLimit means that there are too many namespaces, or that a concurrent change has made this one
// invalid.
struct NamespaceChanged {
  NamespaceResult result = NamespaceResult::kOk;
  Policy policy;

  bool Succeeded() const { return result == NamespaceResult::kOk; }
};

struct GetNamespace {
  static constexpr QueryFacts kFacts{
      .name = "get_namespace", .at_agent = AtAgent::kHandle, .in_namespace = false};
  std::string name;
  // The resource or prefix of a watch that is about to start, so that the caller's rights can be
  // checked.
  std::optional<std::string> watches = std::nullopt;

  const std::string* Subject() const { return watches.has_value() ? &*watches : nullptr; }
  const std::string* Scope() const { return &name; }
};
struct ListNamespaces {
  static constexpr QueryFacts kFacts{
      .name = "list_namespaces", .at_agent = AtAgent::kForward, .in_namespace = false};

  const std::string* Subject() const { return nullptr; }
  const std::string* Scope() const { return nullptr; }
};

struct NamespaceView {
  NamespaceResult result = NamespaceResult::kOk;
  std::string name;
  Policy policy;
};

struct NamespacesView {
  std::vector<NamespaceView> namespaces;
};

Status Check(const ChangeNamespace& command);
Status Check(const GetNamespace& query);
Status Check(const ListNamespaces& query);
// Validates the fields against each other, for example ttl_min <= ttl_default <= ttl_max.
Status ValidatePolicy(const Policy& policy);
// Does the same for a namespace of a domain, which has one more rule.
Status ValidateDomainPolicy(const Policy& policy);

struct NamespaceMessages {
  static constexpr std::uint32_t kPart = 0;
  static constexpr std::uint32_t kFirstLevel = 0;
  using Commands = Tagged<Tag<11, ChangeNamespace>>;
  using Outcomes = Tagged<Tag<15, NamespaceChanged>>;
  using Queries = Tagged<Tag<6, GetNamespace>, Tag<7, ListNamespaces>>;
  using Views = Tagged<Tag<6, NamespaceView>, Tag<7, NamespacesView>>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
