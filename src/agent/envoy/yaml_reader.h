// Reads typed fields from one YAML document of a rules file. It continues after a mistake, and
// keeps the first one with its file and line.
#pragma once

#include <cstddef>
#include <functional>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <yaml-cpp/yaml.h>

#include "holdfast/result.h"

namespace holdfast::envoy {

// The fields of a mapping. Those without a value, such as a bare "descriptors:", are omitted.
using Fields = std::map<std::string, YAML::Node, std::less<>>;

class YamlReader {
 public:
  using Names = std::initializer_list<std::string_view>;

  // Both arguments must outlive the reader.
  YamlReader(const std::string& file, std::vector<std::string>& warnings)
      : file_(file), warnings_(warnings) {}

  // Returns the fields of a mapping, including those that it merges with "<<". `what` describes the
  // mapping in messages. A key that is not `known` is a mistake, unless it is `tolerated`, in which
  // case it is dropped with a warning.
  Fields FieldsOf(const YAML::Node& node, const std::string& what, Names known,
                  Names tolerated = {});

  // These return the value of a field, or their default if it is absent or invalid.
  std::string Text(const Fields& fields, std::string_view name);
  bool Flag(const Fields& fields, std::string_view name, bool otherwise = false);

  // Converts a field with `parse`, which returns a Result<T>. The result is empty if the field is
  // absent or invalid.
  template <typename T, typename Parse>
  std::optional<T> Parsed(const Fields& fields, const std::string& name, Parse parse) {
    const auto found = fields.find(name);
    if (found == fields.end()) {
      return std::nullopt;
    }
    const Result<T> value = parse(Text(fields, name));
    if (!value.ok()) {
      Fail(found->second, value.error().limit, name + ": " + value.error().message);
      return std::nullopt;
    }
    return *value;
  }

  // Records a mistake. `limit` says what would have been valid.
  void Fail(const YAML::Node& node, const std::string& limit, const std::string& message);
  Status status() const { return error_ ? Status(*error_) : Status(); }
  // Returns FILE:LINE.
  std::string WhereOf(const YAML::Node& node) const;

 private:
  const std::string& file_;
  std::vector<std::string>& warnings_;
  std::optional<Error> error_;
};

}  // namespace holdfast::envoy
