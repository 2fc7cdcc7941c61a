// Looks up document paths in items and projects items onto paths.
#include "dynamodb/expression/path.h"

#include <algorithm>
#include <optional>
#include <tuple>

namespace holdfast::expression {
namespace {

using PathStep = std::variant<std::string, std::uint32_t>;
using Paths = std::vector<const Path*>;

const values::Value* FindChild(const values::Value& value, const PathStep& step) {
  if (const auto* const name = std::get_if<std::string>(&step)) {
    const auto* const map = value.As<values::Map>();
    return map == nullptr ? nullptr : map->Find(*name);
  }
  const auto* const list = value.As<values::List>();
  const std::uint32_t index = std::get<std::uint32_t>(step);
  return list == nullptr || index >= list->size() ? nullptr : &(*list)[index];
}

// Calls `function` for each run of paths with the same key.
template <typename Key, typename Function>
void ForEachGroup(Paths::const_iterator begin, Paths::const_iterator end, Key key,
                  Function function) {
  while (begin != end) {
    const auto next =
        std::find_if(begin, end, [&](const Path* path) { return key(*path) != key(**begin); });
    function(begin, next);
    begin = next;
  }
}

// Projects `value` onto the paths. They are sorted, and their first `depth` steps lead to `value`.
std::optional<values::Value> ProjectValue(const values::Value& value, Paths::const_iterator begin,
                                          Paths::const_iterator end, std::size_t depth) {
  if ((*begin)->steps.size() == depth) {
    return value;
  }
  values::Map map;
  values::List list;
  ForEachGroup(
      begin, end, [depth](const Path& path) -> const PathStep& { return path.steps[depth]; },
      [&](Paths::const_iterator first, Paths::const_iterator last) {
        const PathStep& step = (*first)->steps[depth];
        const values::Value* const inner = FindChild(value, step);
        std::optional<values::Value> picked =
            inner == nullptr ? std::nullopt : ProjectValue(*inner, first, last, depth + 1);
        if (!picked) {
          return;
        }
        if (const auto* const name = std::get_if<std::string>(&step)) {
          map.Set(*name, *std::move(picked));
        } else {
          list.push_back(*std::move(picked));
        }
      });
  if (!map.empty()) {
    return values::Value{std::move(map)};
  }
  if (!list.empty()) {
    return values::Value{std::move(list)};
  }
  return std::nullopt;
}

}  // namespace

const values::Value* Find(const values::Map& item, const Path& path) {
  const values::Value* value = item.Find(path.attribute);
  for (auto step = path.steps.begin(); value != nullptr && step != path.steps.end(); ++step) {
    value = FindChild(*value, *step);
  }
  return value;
}

values::Map Project(const values::Map& item, const std::vector<Path>& paths) {
  Paths ascending;
  ascending.reserve(paths.size());
  for (const Path& path : paths) {
    ascending.push_back(&path);
  }
  std::sort(ascending.begin(), ascending.end(), [](const Path* a, const Path* b) {
    return std::tie(a->attribute, a->steps) < std::tie(b->attribute, b->steps);
  });
  values::Map projected;
  ForEachGroup(
      ascending.begin(), ascending.end(),
      [](const Path& path) -> const std::string& { return path.attribute; },
      [&](Paths::const_iterator first, Paths::const_iterator last) {
        const std::string& name = (*first)->attribute;
        const values::Value* const value = item.Find(name);
        std::optional<values::Value> picked =
            value == nullptr ? std::nullopt : ProjectValue(*value, first, last, 0);
        if (picked) {
          projected.Set(name, *std::move(picked));
        }
      });
  return projected;
}

}  // namespace holdfast::expression
