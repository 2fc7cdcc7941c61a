// Checks the keys of YAML mappings, resolves merge keys, and converts scalars.
#include "agent/envoy/yaml_reader.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/names.h"

namespace holdfast::envoy {
namespace {

constexpr std::string_view kMergeKey = "<<";
// This limit stops a mapping that merges itself.
constexpr std::size_t kMergedMappingsMax = 64;
constexpr std::size_t kWarningsMax = 20;

// Adds the mappings that a merge key names to a stack, so that the first one is on top.
void PushMerged(const YAML::Node& value, std::vector<YAML::Node>& stack) {
  if (!value.IsSequence()) {
    stack.push_back(value);
    return;
  }
  for (std::size_t i = value.size(); i > 0; --i) {
    stack.push_back(value[i - 1]);
  }
}

}  // namespace

Fields YamlReader::FieldsOf(const YAML::Node& node, const std::string& what, Names known,
                            Names tolerated) {
  const auto all_known = [&] { return fmt::format("{}", fmt::join(known, ", ")); };
  Fields fields;
  std::vector<YAML::Node> stack{node};
  for (std::size_t count = 0; !stack.empty(); ++count) {
    const YAML::Node mapping = stack.back();
    stack.pop_back();
    if (!mapping.IsMap()) {
      Fail(mapping, all_known(), what + " must be a YAML mapping");
      break;
    }
    if (count == kMergedMappingsMax) {
      Fail(node, std::to_string(kMergedMappingsMax), what + " merges too many mappings");
      break;
    }
    Fields own;
    for (const auto& field : mapping) {
      const std::string name = field.first.IsScalar() ? field.first.Scalar() : "";
      if (name == kMergeKey) {
        PushMerged(field.second, stack);
      } else if (std::ranges::count(known, name) > 0) {
        if (!field.second.IsNull() && !own.emplace(name, field.second).second) {
          Fail(field.first, "once", fmt::format("{} has the key {} twice", what, name));
        }
      } else if (std::ranges::count(tolerated, name) == 0) {
        Fail(field.first, all_known(),
             fmt::format("{} has an unknown key {}", what, names::Quoted(name)));
      } else if (warnings_.size() < kWarningsMax) {
        warnings_.push_back(
            fmt::format("{}: the key {} has no effect in {}", WhereOf(field.first), name, what));
      }
    }
    fields.merge(own);  // A field that is already there takes precedence.
  }
  return fields;
}

std::string YamlReader::Text(const Fields& fields, std::string_view name) {
  const auto found = fields.find(name);
  if (found == fields.end()) {
    return {};
  }
  if (!found->second.IsScalar()) {
    Fail(found->second, "a string", fmt::format("{} must be a string", name));
    return {};
  }
  return found->second.Scalar();
}

bool YamlReader::Flag(const Fields& fields, std::string_view name, bool otherwise) {
  const auto found = fields.find(name);
  bool flag = otherwise;
  if (found != fields.end() && !YAML::convert<bool>::decode(found->second, flag)) {
    Fail(found->second, "true or false", fmt::format("{} must be true or false", name));
  }
  return flag;
}

void YamlReader::Fail(const YAML::Node& node, const std::string& limit,
                      const std::string& message) {
  if (!error_) {
    error_ = InvalidArgument("rules", limit, WhereOf(node) + ": " + message);
  }
}

std::string YamlReader::WhereOf(const YAML::Node& node) const {
  return fmt::format("{}:{}", file_, node.Mark().line + 1);
}

}  // namespace holdfast::envoy
