#include "service/core/inspection/search_scope.h"

#include <utility>

namespace holdfast::core {

SearchScope::SearchScope(const Namespaces& namespaces, const Search& search,
                         std::string_view prefix) {
  if (!search.visibility.has_value()) {
    return;
  }
  const std::vector<std::string>& visible = search.visibility->namespaces;
  if (!search.only_namespace.empty()) {
    if (visible.empty() ||
        std::find(visible.begin(), visible.end(), search.only_namespace) != visible.end()) {
      lacks_namespace_ = !AddNamespace(namespaces, search.only_namespace);
    }
  } else if (visible.empty()) {
    for (const auto& [name, id] : namespaces.by_name()) {
      AddNamespace(namespaces, name);
    }
  } else {
    for (const std::string& name : visible) {
      AddNamespace(namespaces, name);
    }
  }
  prefixes_ = IntersectPrefixes(search.visibility->prefixes, prefix);
}

// Returns whether the namespace exists. If the caller has several names for it, the first counts.
bool SearchScope::AddNamespace(const Namespaces& namespaces, std::string_view name) {
  const auto alias = namespaces.aliases().find(name);
  const NamespaceId id =
      namespaces.Find(alias == namespaces.aliases().end() ? name : std::string_view(alias->second));
  if (id != 0 && by_id_.emplace(id, name).second) {
    by_name_.emplace(name, id);
  }
  return id != 0;
}

std::vector<std::string> IntersectPrefixes(std::vector<std::string> allowed,
                                           std::string_view wanted) {
  if (allowed.empty() || std::any_of(allowed.begin(), allowed.end(), [&](const std::string& one) {
        return wanted.starts_with(one);
      })) {
    return {std::string(wanted)};
  }
  std::vector<std::string> prefixes;
  std::sort(allowed.begin(), allowed.end());
  for (std::string& one : allowed) {
    if (one.starts_with(wanted) && (prefixes.empty() || !one.starts_with(prefixes.back()))) {
      prefixes.push_back(std::move(one));
    }
  }
  return prefixes;
}

}  // namespace holdfast::core
