#include "service/kubernetes/lease_patch.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/base/check.h"
#include "service/kubernetes/api_request.h"
#include "service/kubernetes/lease_body.h"
#include "service/kubernetes/lease_json.h"
#include "service/kubernetes/status.h"

namespace holdfast::kubernetes {
namespace {

// Unlike the type of the responses, this one finds a member without a linear search.
using Tree = nlohmann::json;
using PatchKind = LeasePatch::Kind;
// Says why a patch cannot be applied.
using PatchError = std::optional<std::string>;

constexpr std::array<std::pair<std::string_view, PatchKind>, 4> kPatchTypes{
    {{"application/json-patch+json", PatchKind::kJson},
     {"application/merge-patch+json", PatchKind::kMerge},
     {"application/strategic-merge-patch+json", PatchKind::kStrategic},
     {"application/apply-patch+yaml", PatchKind::kApply}}};

// The library copies and compares recursively, and each "copy" operation can double a document.
constexpr int kPatchDepthMax = 32;
constexpr std::size_t kPatchWeightMax = std::size_t{64} << 10U;
constexpr std::size_t kPatchOperationsMax = 64;
constexpr std::size_t kPatchOwnersMax = 256;

// Counts the values and the bytes of their texts. Too deep a tree exceeds kPatchWeightMax.
std::size_t WeightOf(const Tree& tree, int depth = 0) {
  if (depth > kPatchDepthMax) {
    return kPatchWeightMax + 1;
  }
  std::size_t weight = 1 + (tree.is_string() ? tree.get_ref<const std::string&>().size() : 0);
  for (auto at = tree.begin(); tree.is_structured() && at != tree.end(); ++at) {
    weight += (tree.is_object() ? at.key().size() : 0) + WeightOf(*at, depth + 1);
  }
  return weight;
}

std::string TooLargeText(const char* what) {
  return fmt::format("{} has more than {} KiB, or more than {} levels", what,
                     kPatchWeightMax >> 10U, kPatchDepthMax);
}

// Returns null if `tree` is not an object with this member.
const Tree& MemberOf(const Tree& tree, const char* name) {
  static const Tree kNull;
  const auto found = tree.find(name);
  return found == tree.end() ? kNull : *found;
}

// The library aborts if it is to add a member to a string or a number. So "move" and "copy" are
// done as an "add", whose target is checked first.
PatchError ApplyOperation(Tree operation, Tree& lease) {
  const Tree name = operation.at("op");
  if (name == "move" || name == "copy") {
    const std::string from = operation.at("from");
    operation["op"] = "add";
    operation["value"] = lease.at(Tree::json_pointer(from));
    if (name == "move") {
      lease.patch_inplace(Tree::array({{{"op", "remove"}, {"path", from}}}));
    }
  }
  const Tree::json_pointer path(operation.at("path").get<std::string>());
  if (operation.at("op") == "add" && !lease.at(path.parent_pointer()).is_structured()) {
    return "the parent of its path is neither an object nor an array";
  }
  lease.patch_inplace(Tree::array({std::move(operation)}));
  return WeightOf(lease) > kPatchWeightMax ? PatchError(TooLargeText("its result")) : std::nullopt;
}

PatchError ApplyOperations(const Tree& operations, Tree& lease) {
  for (std::size_t i = 0; i < operations.size(); ++i) {
    PatchError error;
    try {
      error = ApplyOperation(operations[i], lease);
    } catch (const Tree::exception& exception) {
      const std::string_view text = exception.what();
      error = text.substr(text.find(' ') + 1);  // The first word is the library's error number.
    }
    if (error.has_value()) {
      return fmt::format("operation {} failed: {}", i + 1, *error);
    }
  }
  return std::nullopt;
}

PatchError MergeStrategically(const Tree& patch, Tree& target);

// Owner references are the only list of a Lease whose elements have a key.
PatchError MergeOwners(const Tree& patch, Tree& owners) {
  if (patch.size() > kPatchOwnersMax) {
    return fmt::format("it has more than {} owner references", kPatchOwnersMax);
  }
  const Tree replace_all = {{"$patch", "replace"}};
  if (!owners.is_array() || std::find(patch.begin(), patch.end(), replace_all) != patch.end()) {
    owners = Tree::array();
  }
  for (const Tree& change : patch) {
    if (change == replace_all) {
      continue;
    }
    const Tree& uid = MemberOf(change, "uid");
    if (!uid.is_string()) {
      return "an owner reference has no uid";
    }
    auto owner = std::find_if(owners.begin(), owners.end(),
                              [&uid](const Tree& one) { return MemberOf(one, "uid") == uid; });
    if (owner == owners.end()) {
      owner = owners.insert(owners.end(), Tree::object());
    }
    if (MemberOf(change, "$patch") == "delete") {
      owners.erase(owner);
    } else if (PatchError error = MergeStrategically(change, *owner)) {
      return error;
    }
  }
  return std::nullopt;
}

PatchError MergeStrategically(const Tree& patch, Tree& target) {
  if (!patch.is_object()) {
    target = patch;
    return std::nullopt;
  }
  const Tree& directive = MemberOf(patch, "$patch");
  if (!directive.is_null() && directive != "replace" && directive != "delete") {
    return "$patch must be replace or delete";
  }
  if (!directive.is_null() || !target.is_object()) {
    target = Tree::object();
  }
  for (auto at = patch.begin(); directive != "delete" && at != patch.end(); ++at) {
    const std::string& name = at.key();
    // The order of owner references has no meaning, and a Lease here has no finalizers to delete.
    if (name == "$patch" || name.starts_with("$setElementOrder/") ||
        name.starts_with("$deleteFromPrimitiveList/")) {
      continue;
    }
    if (name.starts_with('$')) {
      return fmt::format("Holdfast does not support the directive {}", name);
    }
    if (at->is_null()) {
      target.erase(name);
    } else if (PatchError error = name == "ownerReferences" && at->is_array()
                                      ? MergeOwners(*at, target[name])
                                      : MergeStrategically(*at, target[name])) {
      return error;
    }
  }
  return std::nullopt;
}

PatchError PatchTree(PatchKind kind, const Tree& patch, Tree& lease) {
  if (kind == PatchKind::kMerge) {
    lease.merge_patch(patch);
    return std::nullopt;
  }
  return kind == PatchKind::kJson ? ApplyOperations(patch, lease)
                                  : MergeStrategically(patch, lease);
}

bool NamesHolder(const Tree& patch) {
  if (patch.is_object()) {
    return MemberOf(patch, "spec").contains("holderIdentity");
  }
  return std::any_of(patch.begin(), patch.end(), [](const Tree& operation) {
    return MemberOf(operation, "path") == "/spec/holderIdentity";
  });
}

// Go clients send `creationTimestamp: null`, which does not change a Lease.
bool IsUnchanged(const Tree& before, Tree after) {
  if (MemberOf(after, "metadata").is_object()) {
    after["metadata"]["creationTimestamp"] = before["metadata"]["creationTimestamp"];
  }
  return before == after;
}

}  // namespace

std::variant<LeasePatch, http::HttpResponse> ReadPatch(const http::HttpRequest& request) {
  const std::string type = MediaTypeOf(request);
  const auto* known = std::find_if(kPatchTypes.begin(), kPatchTypes.end(),
                                   [&type](const auto& one) { return one.first == type; });
  if (known == kPatchTypes.end()) {
    return Failure(415, fmt::format("the content type of a patch must be {}, {}, {} or {}",
                                    kPatchTypes[0].first, kPatchTypes[1].first,
                                    kPatchTypes[2].first, kPatchTypes[3].first));
  }
  const PatchKind kind = known->second;
  const Tree patch = Tree::parse(request.body, nullptr, /*allow_exceptions=*/false);
  if (kind == PatchKind::kJson && (!patch.is_array() || patch.size() > kPatchOperationsMax)) {
    return Failure(400, fmt::format("the body is not a JSON array of at most {} operations",
                                    kPatchOperationsMax));
  }
  if (kind != PatchKind::kJson && !patch.is_object()) {
    return Failure(400, kind == PatchKind::kApply
                            ? "the body is not a JSON object; Holdfast does not read other YAML"
                            : "the body is not a JSON object");
  }
  if (WeightOf(patch) > kPatchWeightMax) {
    return Failure(400, TooLargeText("the patch"));
  }
  return LeasePatch{kind, request.body};
}

std::variant<core::WriteLease, http::HttpResponse> ApplyPatch(
    const ApiRequest& request, const std::optional<core::LeaseObject>& current, WallTime now) {
  HF_CHECK(request.patch.has_value(), "the request is a patch");
  const std::string& name = request.scope.name;
  if (!current.has_value() && request.patch->kind != PatchKind::kApply) {
    return LeaseNotFound(name);
  }
  const Tree patch = Tree::parse(request.patch->body);
  const Tree before = current ? Tree::parse(LeaseText(request, *current)) : Tree::object();
  Tree after = before;
  if (const PatchError error = PatchTree(request.patch->kind, patch, after)) {
    return Failure(422, "the patch cannot be applied: " + *error);
  }
  CommandOrFailure read = ReadUpdate(after.dump(), request.scope.name_space, name);
  if (auto* failure = std::get_if<http::HttpResponse>(&read)) {
    return std::move(*failure);
  }
  auto& write = std::get<core::WriteLease>(std::get<core::CommandBody>(read));
  if (!current.has_value()) {
    return std::move(write);
  }
  if (!NamesHolder(patch)) {
    // Every write renews, so a tool that keeps applying a label would keep a dead leader's lease.
    if (IsUnchanged(before, after)) {
      return LeaseResponse(request, *current, now);
    }
    // On an API server this would be a renewal, so its sender would take success to mean it leads.
    if (HasRunOut(*current) && write.content.holder.empty() &&
        MemberOf(MemberOf(after, "spec"), "renewTime") != MemberOf(before["spec"], "renewTime")) {
      return Conflict(name, "its lease has run out, so a renewal must name its holderIdentity");
    }
  }
  if (write.expected.version == 0) {
    write.expected.version = current->version;
  }
  if (IsZero(write.expected.uid)) {
    write.expected.uid = current->uid;
  }
  return std::move(write);
}

}  // namespace holdfast::kubernetes
