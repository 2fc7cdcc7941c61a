// Checks the JSON types inside attribute values.
#include "dynamodb/protocol/value_types.h"

#include <string>

#include "dynamodb/protocol/json_node.h"
#include "dynamodb/protocol/value_json.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {
namespace {

using values::Type;

// Its methods take a node of json_node.h. They stop at the first error, since only that is
// reported.
class TypeChecker {
 public:
  explicit TypeChecker(const MemberReader& members) : members_(members) {}

  template <typename Node>
  void CheckValue(Node& node) const {
    const JsonKind kind = KindOf(node);
    if (kind == JsonKind::kObject) {
      ForEachMember(node, [this](const std::string& name, auto& member) {
        const std::optional<Type> type = values::ParseType(name);
        if (type.has_value() && KindOf(member) != JsonKind::kNull) {
          CheckHasType(*type, member);
        }
        return !members_.has_wrong_type();
      });
    } else if (kind == JsonKind::kArray) {
      members_.ReportWrongType(ReadShallow(node), "Map");
    } else if (kind != JsonKind::kNull) {
      members_.ReportWrongType("Unexpected value type in payload");
    }
  }

  template <typename Node>
  void CheckValueList(Node& node) const {
    CheckList(node, [&](auto& element) { CheckValue(element); });
  }

  template <typename Node>
  void CheckItem(Node& node) const {
    if (CheckKind(node, JsonKind::kObject, "Map")) {
      ForEachMember(node, [this](const std::string& /*name*/, auto& member) {
        CheckValue(member);
        return !members_.has_wrong_type();
      });
    }
  }

 private:
  template <typename Node>
  bool CheckKind(Node& node, JsonKind kind, const char* wanted) const {
    const bool matches = KindOf(node) == kind;
    if (!matches) {
      members_.ReportWrongType(ReadShallow(node), wanted);
    }
    return matches;
  }

  void CheckBinary(const Json& json) const {
    if (const auto* text = json.As<std::string>()) {
      if (const Status valid = CheckBase64(*text); !valid) {
        members_.ReportWrongType(valid.error().message);
      }
    } else if (json.As<JsonObject>() != nullptr || json.As<JsonArray>() != nullptr) {
      members_.ReportWrongType(json, "Blob");
    } else {
      members_.ReportWrongType("only base-64-encoded strings are convertible to bytes");
    }
  }

  template <typename Node, typename CheckOne>
  void CheckList(Node& node, CheckOne check) const {
    if (CheckKind(node, JsonKind::kArray, "List")) {
      ForEachElement(node, [&](auto& element) {
        check(element);
        return !members_.has_wrong_type();
      });
    }
  }

  template <typename Node>
  void CheckHasType(Type type, Node& node) const {
    const auto check_string = [&](auto& one) { CheckKind(one, JsonKind::kString, "String"); };
    switch (type) {
      case Type::kString:
      case Type::kNumber:
        return check_string(node);
      case Type::kBinary:
        return CheckBinary(ReadShallow(node));
      case Type::kBool:
      case Type::kNull:
        CheckKind(node, JsonKind::kBool, "Boolean");
        return;
      case Type::kMap:
        return CheckItem(node);
      case Type::kList:
        return CheckValueList(node);
      case Type::kStringSet:
      case Type::kNumberSet:
        return CheckList(node, check_string);
      case Type::kBinarySet:
        return CheckList(node, [this](auto& element) { CheckBinary(ReadShallow(element)); });
    }
  }

  const MemberReader& members_;
};

}  // namespace

void CheckValueTypes(const Json& value, const MemberReader& members) {
  TypeChecker(members).CheckValue(value);
}

void CheckValueListTypes(const Json& values, const MemberReader& members) {
  TypeChecker(members).CheckValueList(values);
}

void CheckItemTypes(const Json& item, const MemberReader& members) {
  TypeChecker(members).CheckItem(item);
}

}  // namespace holdfast::dynamodb
