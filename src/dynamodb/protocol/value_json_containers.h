// Fills the maps, lists and sets of attribute values from the nodes of json_node.h. A tree knows
// the number of members in advance, and a scanner does not. Each function stops and returns false
// as soon as `read` does, and `out` then holds the members up to that one.
#pragma once

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "dynamodb/protocol/json_node.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {

// Returns the members in the order of their names, which makes each insertion into a map an append.
// Otherwise a large map would take quadratic time.
template <typename Members>
auto SortByName(Members& members) {
  std::vector<decltype(&members.front())> sorted;
  sorted.reserve(members.size());
  for (auto& member : members) {
    sorted.push_back(&member);
  }
  const auto precedes = [](const auto* a, const auto* b) { return a->name < b->name; };
  if (!std::is_sorted(sorted.begin(), sorted.end(), precedes)) {  // Sorting allocates a buffer.
    std::stable_sort(sorted.begin(), sorted.end(), precedes);
  }
  return sorted;
}

// These call `read(name, member, value)` for each member of an object. Of several members with the
// same name, the last one is kept.
template <typename Read>
bool BuildMap(JsonScanner& node, values::Map& out, Read read) {
  std::deque<values::Attribute> attributes;
  const bool is_complete = node.ForEachMember([&](const std::string& name) {
    attributes.push_back({name, {}});
    return read(name, node, attributes.back().value);
  });
  const std::vector<values::Attribute*> sorted = SortByName(attributes);
  out.Reserve(sorted.size());
  for (values::Attribute* attribute : sorted) {
    out.Set(attribute->name, std::move(attribute->value));
  }
  return is_complete;
}
template <typename Read>
bool BuildMap(const JsonObject& object, values::Map& out, Read read) {
  if (!object.unparsed.empty()) {
    JsonScanner scanner(object.unparsed);
    return BuildMap(scanner, out, read);
  }
  out.Reserve(object.members.size());
  const std::vector<const JsonMember*> sorted = SortByName(object.members);
  return std::all_of(sorted.begin(), sorted.end(), [&](const JsonMember* member) {
    return read(member->name, member->value, out.Set(member->name, values::Value{}));
  });
}
template <typename Read>
bool BuildMap(const Json& node, values::Map& out, Read read) {
  return BuildMap(*node.As<JsonObject>(), out, read);
}

// These call `read(element, member)` for each element of an array.
template <typename Member, typename Read>
bool BuildVector(JsonScanner& node, std::vector<Member>& out, Read read) {
  const bool is_complete = node.ForEachElement([&] { return read(node, out.emplace_back()); });
  // The spare capacity of a large vector consists of untouched pages, which cost no memory.
  constexpr std::size_t kShrunkMembersMax = 65'536;
  if (out.size() <= kShrunkMembersMax) {
    out.shrink_to_fit();
  }
  return is_complete;
}
template <typename Member, typename Read>
bool BuildVector(const Json& node, std::vector<Member>& out, Read read) {
  out.reserve(node.As<JsonArray>()->size());
  return ForEachElement(node,
                        [&](const Json& element) { return read(element, out.emplace_back()); });
}

}  // namespace holdfast::dynamodb
