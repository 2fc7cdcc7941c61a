// Lets one function template read JSON both from a tree and from the text that ParseRequest has
// left unparsed. A node is a `const Json` or a JsonScanner. A scanner can read its value only once.
#pragma once

#include <algorithm>
#include <string>

#include "common/json/reader/scanner.h"
#include "dynamodb/protocol/json.h"

namespace holdfast::dynamodb {

using json::JsonKind;
using json::JsonScanner;

inline JsonKind KindOf(const Json& node) {
  return static_cast<JsonKind>(node.data.index());
}
inline JsonKind KindOf(const JsonScanner& node) {
  return node.kind();
}

// Returns the value of a node. The members of an array or object may be missing.
inline const Json& ReadShallow(const Json& node) {
  return node;
}
inline Json ReadShallow(JsonScanner& node) {
  return node.ReadShallow();
}

// Returns a node from which the same value can be read a second time.
inline const Json& Bookmark(const Json& node) {
  return node;
}
inline JsonScanner Bookmark(const JsonScanner& node) {
  return node;
}

// These call `visit(name, member)` for each member of an object, and stop and return false as soon
// as it returns false.
template <typename Visit>
bool ForEachMember(JsonScanner& node, Visit visit) {
  return node.ForEachMember([&](const std::string& name) { return visit(name, node); });
}
template <typename Visit>
bool ForEachMember(const Json& node, Visit visit) {
  const JsonObject& object = *node.As<JsonObject>();
  if (!object.unparsed.empty()) {
    JsonScanner scanner(object.unparsed);
    return ForEachMember(scanner, visit);
  }
  return std::all_of(object.members.begin(), object.members.end(),
                     [&](const JsonMember& member) { return visit(member.name, member.value); });
}

// These do the same with `visit(element)` for an array.
template <typename Visit>
bool ForEachElement(JsonScanner& node, Visit visit) {
  return node.ForEachElement([&] { return visit(node); });
}
template <typename Visit>
bool ForEachElement(const Json& node, Visit visit) {
  const JsonArray& array = *node.As<JsonArray>();
  return std::all_of(array.begin(), array.end(), visit);
}

}  // namespace holdfast::dynamodb
