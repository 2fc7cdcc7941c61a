// The parsed form of an UpdateExpression, and its application to an item.
#pragma once

#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "dynamodb/expression/path.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::expression {

struct Term;  // a value that is computed from the item before the update

struct IfNotExists {
  Path path;
  std::vector<Term> otherwise;  // exactly one
};
struct ListAppend {
  std::vector<Term> parts;  // exactly two
};
struct Sum {
  std::vector<Term> parts;  // exactly two
  bool minus = false;
};
struct Term {
  std::variant<Path, values::Value, IfNotExists, ListAppend, Sum> node;
};

// One clause of SET.
struct Assignment {
  Path path;
  Term value;
};
// One clause of ADD or DELETE.
struct PathValue {
  Path path;
  values::Value value;
};

struct Update {
  std::vector<Assignment> set;
  std::vector<Path> remove;
  std::vector<PathValue> add;
  std::vector<PathValue> erase;  // DELETE, which removes members from sets
  // True if the update came from AttributeUpdates. ADD then also accepts lists, and a type mismatch
  // has a different message.
  bool legacy = false;
};

// Applies the update. On failure the item is left in an unspecified state. Terms and list indexes
// refer to the item before the update. For an item that does not exist, pass its key.
Status Apply(const Update& update, values::Map& item);

// Returns all paths that the update sets, removes or modifies.
std::vector<Path> UpdatedPaths(const Update& update);
// Calls `visit` for each path that the update changes or reads.
void ForEachPath(const Update& update, const std::function<void(const Path&)>& visit);

}  // namespace holdfast::expression
