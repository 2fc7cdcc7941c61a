// The namespaces and names that one search covers: those that it asks for and its caller may read.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "service/core/inspection/messages.h"
#include "service/core/locks/resource.h"
#include "service/core/namespaces/namespaces.h"

namespace holdfast::core {

// Returns the prefixes of the names that begin with `wanted` and with one of `allowed`, which
// stands for all names if it is empty. They are sorted, and none begins with another.
std::vector<std::string> IntersectPrefixes(std::vector<std::string> allowed,
                                           std::string_view wanted);

class SearchScope {
 public:
  // Only names that begin with `prefix` are covered. The scope refers to the names in `namespaces`
  // and `search`, which must outlive it.
  SearchScope(const Namespaces& namespaces, const Search& search, std::string_view prefix);

  // Whether the search asks for one namespace, which this log does not have.
  bool lacks_namespace() const { return lacks_namespace_; }
  // The covered namespaces by the name that the caller uses for them, which may be an alias.
  const absl::btree_map<std::string_view, NamespaceId>& namespaces() const { return by_name_; }
  // The prefixes of the covered names. They are sorted, and none begins with another.
  const std::vector<std::string>& prefixes() const { return prefixes_; }

  bool Covers(NamespaceId id) const { return by_id_.contains(id); }
  bool Covers(const Resource& resource) const {
    return Covers(resource.name_space) &&
           std::any_of(prefixes_.begin(), prefixes_.end(), [&](const std::string& prefix) {
             return resource.name.starts_with(prefix);
           });
  }
  // The namespace must be covered.
  std::string_view NameOf(NamespaceId id) const { return by_id_.find(id)->second; }

 private:
  bool AddNamespace(const Namespaces& namespaces, std::string_view name);

  bool lacks_namespace_ = false;
  absl::btree_map<std::string_view, NamespaceId> by_name_;
  absl::btree_map<NamespaceId, std::string_view> by_id_;
  std::vector<std::string> prefixes_;
};

}  // namespace holdfast::core
