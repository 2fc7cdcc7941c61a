// Reads and validates the key schemas and index definitions of a request.
#include "dynamodb/protocol/table_schema.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kIncludedMax = 20;
constexpr std::size_t kIncludedInTableMax = 100;
constexpr std::int64_t kUnitsMin = 1;
constexpr std::int64_t kUnitsMax = 1'000'000'000'000;

std::string ReadAttributeName(const MemberReader& owner) {
  const std::string name = owner.String("AttributeName").value_or("");
  if (owner.Has("AttributeName")) {
    owner.constraints().Length(name, owner.PathTo("AttributeName"), CharacterCount(name), 1,
                               kAttributeNameMax);
  }
  return name;
}

std::string FormatKeySchema(const std::vector<KeyElement>& key) {
  std::vector<std::string> elements;
  for (const KeyElement& element : key) {
    elements.push_back(fmt::format("KeySchemaElement(attributeName={}, keyType={})", element.name,
                                   element.partition ? "HASH" : "RANGE"));
  }
  return fmt::format("[{}]", fmt::join(elements, ", "));
}

void CheckIncludedNames(const std::vector<std::string>& names, const MemberReader& projection) {
  const std::string shown = fmt::format("[{}]", fmt::join(names, ", "));
  const std::string path = projection.PathTo("NonKeyAttributes");
  projection.constraints().Length(shown, path, names.size(), 1, kIncludedMax);
  if (std::any_of(names.begin(), names.end(), [](const std::string& name) {
        return name.empty() || name.size() > kAttributeNameMax;
      })) {
    projection.constraints().ListMembers(shown, path, 1, kAttributeNameMax);
  }
}

std::string JoinKeyNames(const std::vector<KeyElement>& key) {
  std::vector<std::string_view> names;
  for (const KeyElement& element : key) {
    names.emplace_back(element.name);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

const items::KeyPart* FindDefinition(const Definitions& definitions, std::string_view name) {
  const auto found = std::find_if(definitions.begin(), definitions.end(),
                                  [name](const items::KeyPart& part) { return part.name == name; });
  return found == definitions.end() ? nullptr : &*found;
}

// The key of a table or local index is a HASH element, optionally followed by a RANGE element.
std::optional<items::Failure> CheckElements(const std::vector<KeyElement>& key, bool is_global) {
  if (key.size() == 2 && key[0].name == key[1].name && !(is_global && key[1].partition)) {
    return MakeFailure(
        "Both the Hash Key and the Range Key element in the KeySchema have the same name");
  }
  if (!key[0].partition) {
    return MakeFailure("Invalid KeySchema: The first KeySchemaElement is not a HASH key type");
  }
  if (!is_global && key.size() == 2 && key[1].partition) {
    return MakeFailure("Invalid KeySchema: The second KeySchemaElement is not a RANGE key type");
  }
  std::set<std::string_view> names;
  for (const KeyElement& element : key) {
    if (!names.insert(element.name).second) {
      return MakeFailure("The KeySchema contains multiple key attributes with the same name");
    }
  }
  if (!std::is_partitioned(key.begin(), key.end(),
                           [](const KeyElement& element) { return element.partition; })) {
    return InvalidParameters(
        "All HASH key attributes must precede RANGE key attributes in the KeySchema");
  }
  return std::nullopt;
}

// `key` must have at least one element, and at most two unless it is that of a global index.
items::Outcome<items::KeySchema> MakeKey(const std::vector<KeyElement>& key,
                                         const Definitions& definitions, bool is_global = false) {
  items::KeySchema schema;
  for (const KeyElement& element : key) {
    const items::KeyPart* part = FindDefinition(definitions, element.name);
    if (part == nullptr) {
      return InvalidParameters(
          fmt::format("Some index key attributes are not defined in AttributeDefinitions. "
                      "Keys: [{}], AttributeDefinitions: [{}]",
                      JoinKeyNames(key), JoinNames(definitions)));
    }
    (element.partition ? schema.partition : schema.sort).push_back(*part);
  }
  if (std::optional<items::Failure> failure = CheckElements(key, is_global)) {
    return *std::move(failure);
  }
  for (const auto& [parts, type] : KeyTypes(schema)) {
    if (parts->size() > items::kKeyAttributesMax) {
      return InvalidParameters(fmt::format(
          "The KeySchema exceeds the maximum allowed number of {} key attributes", type));
    }
  }
  return schema;
}

std::optional<items::Failure> ReadProjection(const IndexRequest& request, items::Index& index) {
  if (!request.projection.has_value()) {
    return InvalidParameters("Unknown ProjectionType: null");
  }
  const bool include = *request.projection == "INCLUDE";
  if (include != request.included.has_value()) {
    return InvalidParameters(fmt::format("ProjectionType is {}, but NonKeyAttributes is {}",
                                         *request.projection,
                                         include ? "not specified" : "specified"));
  }
  index.projection = include                              ? items::ProjectionType::kInclude
                     : *request.projection == "KEYS_ONLY" ? items::ProjectionType::kKeysOnly
                                                          : items::ProjectionType::kAll;
  if (!include) {
    return std::nullopt;
  }
  for (const std::string& name : *request.included) {
    if (std::find(index.included.begin(), index.included.end(), name) != index.included.end()) {
      return InvalidParameters("Duplicate element in NonKeyAttributes: " + name);
    }
    index.included.push_back(name);
  }
  return std::nullopt;
}

items::Outcome<items::Index> MakeIndex(const IndexRequest& request, const items::KeySchema& key,
                                       bool local) {
  for (const KeyElement& element : request.key) {
    if (element.name.size() > kAttributeNameMax) {
      return InvalidParameters(
          fmt::format("The name of a key attribute exceeds {} bytes for index: {}",
                      kAttributeNameMax, request.name));
    }
  }
  items::Index index;
  index.name = request.name;
  index.key = key;
  index.local = local;
  index.throughput = request.throughput.value_or(items::Throughput{});
  if (std::optional<items::Failure> failure = ReadProjection(request, index)) {
    return *std::move(failure);
  }
  return index;
}

}  // namespace

items::Failure MakeFailure(std::string message, items::FailureCode code) {
  items::Failure failure;
  failure.code = code;
  failure.message = std::move(message);
  return failure;
}

items::Failure InvalidParameters(std::string_view rule) {
  return MakeFailure(fmt::format("One or more parameter values were invalid: {}", rule));
}

Definitions ReadDefinitions(const MemberReader& request) {
  Definitions definitions;
  for (const MemberReader& member :
       request.Objects("AttributeDefinitions").value_or(std::vector<MemberReader>())) {
    member.Require({"AttributeName", "AttributeType"});
    const std::string type = member.Enum("AttributeType", {"B", "N", "S"}).value_or("S");
    definitions.push_back({.name = ReadAttributeName(member),
                           .type = values::ParseType(type).value_or(values::Type::kString)});
  }
  return definitions;
}

std::vector<KeyElement> ReadKeySchema(const MemberReader& owner, std::size_t elements_max) {
  owner.Require({"KeySchema"});
  if (!owner.Has("KeySchema")) {
    return {};
  }
  std::vector<KeyElement> key;
  for (const MemberReader& member :
       owner.Objects("KeySchema").value_or(std::vector<MemberReader>())) {
    member.Require({"AttributeName", "KeyType"});
    key.push_back({.name = ReadAttributeName(member),
                   .partition = member.Enum("KeyType", {"HASH", "RANGE"}) == "HASH"});
  }
  owner.constraints().Length(FormatKeySchema(key), owner.PathTo("KeySchema"), key.size(), 1,
                             elements_max);
  return key;
}

std::optional<items::Throughput> ReadThroughput(const MemberReader& owner) {
  const std::optional<MemberReader> throughput = owner.Object("ProvisionedThroughput");
  if (!throughput.has_value()) {
    return std::nullopt;
  }
  throughput->Require({"WriteCapacityUnits", "ReadCapacityUnits"});
  const auto units = [&](std::string_view name) {
    const std::int64_t number = throughput->Integer(name).value_or(kUnitsMin);
    throughput->constraints().Range(number, throughput->PathTo(name), kUnitsMin, std::nullopt);
    return number;
  };
  const std::int64_t write = units("WriteCapacityUnits");
  return items::Throughput{.read = units("ReadCapacityUnits"), .write = write};
}

IndexRequest ReadIndex(const MemberReader& index, bool local) {
  IndexRequest request;
  index.Require({"Projection", "IndexName"});
  request.name = index.IndexName();
  request.key = ReadKeySchema(index, local ? 2 : 2 * items::kKeyAttributesMax);
  if (const std::optional<MemberReader> projection = index.Object("Projection")) {
    request.projection = projection->Enum("ProjectionType", {"ALL", "INCLUDE", "KEYS_ONLY"});
    request.included = projection->Strings("NonKeyAttributes");
    if (request.included.has_value()) {
      CheckIncludedNames(*request.included, *projection);
    }
  }
  if (!local) {
    request.throughput = ReadThroughput(index);
  }
  return request;
}

items::Outcome<items::KeySchema> MakeTableKey(const std::vector<KeyElement>& elements,
                                              const Definitions& definitions) {
  for (std::size_t i = 0; i < definitions.size(); ++i) {
    if (FindDefinition(definitions, definitions[i].name) != &definitions[i]) {
      return MakeFailure("Attribute Name is duplicated: " + definitions[i].name);
    }
  }
  if (elements.size() > definitions.size()) {
    return MakeFailure("Invalid KeySchema: Some index key attribute have no definition");
  }
  return MakeKey(elements, definitions);
}

items::Outcome<items::Index> MakeGlobalIndex(const IndexRequest& request,
                                             const Definitions& definitions) {
  items::Outcome<items::KeySchema> key = MakeKey(request.key, definitions, true);
  if (auto* failure = std::get_if<items::Failure>(&key)) {
    return std::move(*failure);
  }
  return MakeIndex(request, std::get<items::KeySchema>(key), false);
}

items::Outcome<items::Index> MakeLocalIndex(const IndexRequest& request,
                                            const Definitions& definitions,
                                            const items::KeySchema& table_key) {
  items::Outcome<items::KeySchema> built = MakeKey(request.key, definitions);
  if (auto* failure = std::get_if<items::Failure>(&built)) {
    return std::move(*failure);
  }
  const auto& key = std::get<items::KeySchema>(built);
  if (key.sort.empty()) {
    return InvalidParameters("Index KeySchema does not have a range key for index: " +
                             request.name);
  }
  if (key.partition != table_key.partition) {
    return InvalidParameters(
        fmt::format("Index KeySchema does not have the same leading hash key as table KeySchema "
                    "for index: {}. index hash key: {}, table hash key: {}",
                    request.name, key.partition.front().name, table_key.partition.front().name));
  }
  return MakeIndex(request, key, true);
}

std::optional<items::Failure> CheckIncludedCount(const items::Table& table,
                                                 const items::Index& added) {
  std::size_t count = added.included.size();
  for (const items::Index& index : table.indexes) {
    count += index.included.size();
  }
  // Earlier releases had no limit, so a stored table may already be above it.
  if (added.included.empty() || count <= kIncludedInTableMax) {
    return std::nullopt;
  }
  return InvalidParameters(
      fmt::format("Number of projected attributes in all indexes exceeds limit of {}, number of "
                  "projected attributes:{}",
                  kIncludedInTableMax, count));
}

std::optional<items::Failure> CheckUnits(const items::Throughput& throughput) {
  const std::pair<std::string_view, std::int64_t> units[] = {
      {"ReadCapacityUnits", throughput.read}, {"WriteCapacityUnits", throughput.write}};
  for (const auto& [name, number] : units) {
    if (number > kUnitsMax) {
      return MakeFailure(fmt::format("Given value {} for {} is out of bounds", number, name));
    }
  }
  return std::nullopt;
}

std::optional<items::Failure> CheckSameTypes(const items::KeySchema& key,
                                             const Definitions& definitions) {
  const auto check = [&](const items::KeyPart& part, std::string_view type) {
    const items::KeyPart* before = FindDefinition(definitions, part.name);
    if (before == nullptr || before->type == part.type) {
      return std::optional<items::Failure>();
    }
    const auto schema = [type](const items::KeyPart& one) {
      return fmt::format("Schema:[SchemaElement: key{{{}:{}:{}}}]", one.name,
                         values::TypeName(one.type), type);
    };
    return std::optional(InvalidParameters(
        fmt::format("Attributes cannot be redefined. Please check that your attribute has "
                    "the same type as previously defined. Existing schema: {} New schema: "
                    "{}",
                    schema(*before), schema(part))));
  };
  for (const auto& [parts, type] : KeyTypes(key)) {
    for (const items::KeyPart& part : *parts) {
      if (std::optional<items::Failure> failure = check(part, type)) {
        return failure;
      }
    }
  }
  return std::nullopt;
}

std::array<TypedKeyParts, 2> KeyTypes(const items::KeySchema& key) {
  return {{{&key.partition, "HASH"}, {&key.sort, "RANGE"}}};
}

Definitions UsedDefinitions(const items::Table& table) {
  Definitions used;
  const auto add = [&used](const items::KeySchema& key) {
    for (const auto& [parts, type] : KeyTypes(key)) {
      for (const items::KeyPart& part : *parts) {
        if (FindDefinition(used, part.name) == nullptr) {
          used.push_back(part);
        }
      }
    }
  };
  add(table.key);
  for (const items::Index& index : table.indexes) {
    add(index.key);
  }
  return used;
}

std::string JoinNames(const Definitions& definitions) {
  std::vector<std::string_view> names;
  for (const items::KeyPart& part : definitions) {
    names.emplace_back(part.name);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

}  // namespace holdfast::dynamodb
