// What an UpdateExpression does to an item.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "dynamodb/expression/path.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::expression {

struct Term;  // a value to be computed from the item as it was

struct IfNotExists {
  Path path;
  std::vector<Term> otherwise;  // one
};
struct Join {               // list_append
  std::vector<Term> parts;  // two
};
struct Sum {
  std::vector<Term> parts;  // two
  bool minus = false;
};
struct Term {
  std::variant<Path, values::Value, IfNotExists, Join, Sum> what;
};

struct Assignment {
  Path path;
  Term value;
};
struct Amount {
  Path path;
  values::Value value;
};

struct Update {
  std::vector<Assignment> set;
  std::vector<Path> remove;
  std::vector<Amount> add;
  std::vector<Amount> erase;  // DELETE: members of sets
  // It came as AttributeUpdates, where ADD takes lists too, and a wrong type has other words.
  bool legacy = false;
};

// Changes the item, or says why not and leaves it in an unknown state. Terms see the item as it
// was, and indexes count as they did. An item that does not exist is an empty one: its key is added
// afterwards.
Status Apply(const Update& update, values::Map& item);

// All paths that it writes to.
std::vector<Path> TargetsOf(const Update& update);

}  // namespace holdfast::expression
