// Implements the check for paths into key attributes.
#include "dynamodb/items/key_paths.h"

#include <algorithm>
#include <functional>
#include <span>
#include <utility>

#include <fmt/format.h>

namespace holdfast::items {
namespace {

// Visits paths, and keeps the error for the first one that reaches into a key attribute.
class PathChecker {
 public:
  PathChecker(const Table& table, std::span<const Index> indexes)
      : table_(table), indexes_(indexes) {}

  void operator()(const expression::Path& path) {
    if (path.steps.empty() || error_.has_value()) {
      return;
    }
    const bool is_table_key = table_.key.Contains(path.attribute);
    if (is_table_key || std::any_of(indexes_.begin(), indexes_.end(), [&path](const Index& index) {
          return index.key.Contains(path.attribute);
        })) {
      error_ = ActionError{
          .message = fmt::format("Key attributes must be scalars; list random access '[]' and map "
                                 "lookup '.' are not allowed: {}: {}",
                                 is_table_key ? "Key" : "IndexKey", path.attribute),
          .rejects_transaction = true};
    }
  }

  void Check(const std::optional<expression::Condition>& condition) {
    if (condition.has_value()) {
      expression::ForEachPath(*condition, std::ref(*this));
    }
  }

  std::optional<ActionError> TakeError() { return std::move(error_); }

 private:
  const Table& table_;
  const std::span<const Index> indexes_;
  std::optional<ActionError> error_;
};

}  // namespace

std::optional<ActionError> CheckKeyPaths(const Table& table, const Action& action) {
  PathChecker checker(table, table.indexes);
  if (const auto* update = std::get_if<Update>(&action)) {
    expression::ForEachPath(update->update, std::ref(checker));
  }
  std::visit([&checker](const auto& any) { checker.Check(any.condition); }, action);
  return checker.TakeError();
}

std::optional<ActionError> CheckKeyPaths(
    const Table& table, const std::optional<std::vector<expression::Path>>& projection) {
  PathChecker checker(table, table.indexes);
  if (projection.has_value()) {
    std::for_each(projection->begin(), projection->end(), std::ref(checker));
  }
  return checker.TakeError();
}

std::optional<ActionError> CheckFilterKeyPaths(const Table& table, const Index* index,
                                               const std::optional<expression::Condition>& filter) {
  PathChecker checker(table, std::span(index, index == nullptr ? 0 : 1));
  checker.Check(filter);
  return checker.TakeError();
}

}  // namespace holdfast::items
