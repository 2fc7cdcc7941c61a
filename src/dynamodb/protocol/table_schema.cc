#include "dynamodb/protocol/table_schema.h"

#include <algorithm>

#include <fmt/format.h>

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kIncludedMax = 20;
constexpr std::int64_t kUnitsMin = 1;
constexpr std::int64_t kUnitsMax = 1'000'000'000'000;

std::string ReadAttributeName(const Members& owner) {
  const std::string name = owner.Text("AttributeName").value_or("");
  if (owner.Has("AttributeName")) {
    owner.constraints().Length(name, owner.At("AttributeName"), CharacterCount(name), 1,
                               kAttributeNameMax);
  }
  return name;
}

std::string Shown(const std::vector<KeyElement>& key) {
  std::vector<std::string> elements;
  for (const KeyElement& element : key) {
    elements.push_back(fmt::format("KeySchemaElement(attributeName={}, keyType={})", element.name,
                                   element.partition ? "HASH" : "RANGE"));
  }
  return fmt::format("[{}]", fmt::join(elements, ", "));
}

std::string NamesOfKey(const std::vector<KeyElement>& key) {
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

// `key` has one or two elements.
items::Answer<items::KeySchema> MakeKey(const std::vector<KeyElement>& key,
                                        const Definitions& definitions) {
  std::vector<items::KeyPart> parts;
  for (const KeyElement& element : key) {
    const items::KeyPart* part = FindDefinition(definitions, element.name);
    if (part == nullptr) {
      return Invalid(
          fmt::format("Some index key attributes are not defined in AttributeDefinitions. "
                      "Keys: [{}], AttributeDefinitions: [{}]",
                      NamesOfKey(key), NamesOf(definitions)));
    }
    parts.push_back(*part);
  }
  if (key.size() == 2 && key[0].name == key[1].name) {
    return Refuse(
        "Both the Hash Key and the Range Key element in the KeySchema have the same "
        "name");
  }
  if (!key[0].partition) {
    return Refuse("Invalid KeySchema: The first KeySchemaElement is not a HASH key type");
  }
  if (key.size() == 1) {
    return items::KeySchema{.partition = parts[0], .sort = std::nullopt};
  }
  if (key[1].partition) {
    return Refuse("Invalid KeySchema: The second KeySchemaElement is not a RANGE key type");
  }
  return items::KeySchema{.partition = parts[0], .sort = parts[1]};
}

std::optional<items::Refused> ReadProjection(const IndexRequest& request, items::Index& index) {
  if (!request.projection.has_value()) {
    return Invalid("Unknown ProjectionType: null");
  }
  const bool include = *request.projection == "INCLUDE";
  if (include != request.included.has_value()) {
    return Invalid(fmt::format("ProjectionType is {}, but NonKeyAttributes is {}",
                               *request.projection, include ? "not specified" : "specified"));
  }
  index.projected = include                              ? items::Projected::kInclude
                    : *request.projection == "KEYS_ONLY" ? items::Projected::kKeysOnly
                                                         : items::Projected::kAll;
  if (!include) {
    return std::nullopt;
  }
  for (const std::string& name : *request.included) {
    if (std::find(index.included.begin(), index.included.end(), name) != index.included.end()) {
      return Invalid("Duplicate element in NonKeyAttributes: " + name);
    }
    index.included.push_back(name);
  }
  return std::nullopt;
}

items::Answer<items::Index> MakeIndex(const IndexRequest& request, const items::KeySchema& key,
                                      bool local) {
  items::Index index;
  index.name = request.name;
  index.key = key;
  index.local = local;
  index.throughput = request.throughput.value_or(items::Throughput{});
  if (std::optional<items::Refused> refused = ReadProjection(request, index)) {
    return *std::move(refused);
  }
  return index;
}

}  // namespace

items::Refused Refuse(std::string message, items::Refusal why) {
  items::Refused refused;
  refused.why = why;
  refused.message = std::move(message);
  return refused;
}

items::Refused Invalid(std::string_view rule) {
  return Refuse(fmt::format("One or more parameter values were invalid: {}", rule));
}

Definitions ReadDefinitions(const Members& request) {
  Definitions definitions;
  for (const Members& member :
       request.Objects("AttributeDefinitions").value_or(std::vector<Members>())) {
    member.Need({"AttributeName", "AttributeType"});
    const std::string type = member.Choice("AttributeType", {"B", "N", "S"}).value_or("S");
    definitions.push_back({.name = ReadAttributeName(member),
                           .type = values::TypeNamed(type).value_or(values::Type::kString)});
  }
  return definitions;
}

std::vector<KeyElement> ReadKeySchema(const Members& owner, std::size_t elements_max) {
  owner.Need({"KeySchema"});
  if (!owner.Has("KeySchema")) {
    return {};
  }
  std::vector<KeyElement> key;
  for (const Members& member : owner.Objects("KeySchema").value_or(std::vector<Members>())) {
    member.Need({"AttributeName", "KeyType"});
    key.push_back({.name = ReadAttributeName(member),
                   .partition = member.Choice("KeyType", {"HASH", "RANGE"}) == "HASH"});
  }
  owner.constraints().Length(Shown(key), owner.At("KeySchema"), key.size(), 1,
                             elements_max == 0 ? key.size() + 1 : elements_max);
  return key;
}

std::optional<items::Throughput> ReadThroughput(const Members& owner) {
  const std::optional<Members> throughput = owner.Object("ProvisionedThroughput");
  if (!throughput.has_value()) {
    return std::nullopt;
  }
  throughput->Need({"WriteCapacityUnits", "ReadCapacityUnits"});
  const auto units = [&](std::string_view name) {
    const std::int64_t number = throughput->Integer(name).value_or(kUnitsMin);
    throughput->constraints().Range(number, throughput->At(name), kUnitsMin, std::nullopt);
    return number;
  };
  const std::int64_t write = units("WriteCapacityUnits");
  return items::Throughput{.read = units("ReadCapacityUnits"), .write = write};
}

IndexRequest ReadIndex(const Members& index, bool local) {
  IndexRequest request;
  index.Need({"Projection", "IndexName"});
  request.name = index.IndexName();
  request.key = ReadKeySchema(index, local ? 2 : 0);
  if (const std::optional<Members> projection = index.Object("Projection")) {
    request.projection = projection->Choice("ProjectionType", {"ALL", "INCLUDE", "KEYS_ONLY"});
    request.included = projection->Texts("NonKeyAttributes");
    if (request.included.has_value()) {
      projection->constraints().Length(fmt::format("[{}]", fmt::join(*request.included, ", ")),
                                       projection->At("NonKeyAttributes"), request.included->size(),
                                       1, kIncludedMax);
    }
  }
  if (!local) {
    request.throughput = ReadThroughput(index);
  }
  return request;
}

items::Answer<items::KeySchema> MakeTableKey(const std::vector<KeyElement>& elements,
                                             const Definitions& definitions) {
  for (std::size_t i = 0; i < definitions.size(); ++i) {
    if (FindDefinition(definitions, definitions[i].name) != &definitions[i]) {
      return Refuse("Attribute Name is duplicated: " + definitions[i].name);
    }
  }
  if (elements.size() > definitions.size()) {
    return Refuse("Invalid KeySchema: Some index key attribute have no definition");
  }
  return MakeKey(elements, definitions);
}

items::Answer<items::Index> MakeGlobalIndex(const IndexRequest& request,
                                            const Definitions& definitions) {
  if (request.key.size() > 2 || (request.key.size() == 2 && request.key[1].partition)) {
    return Invalid(
        "Keys of more than one HASH or more than one RANGE attribute are not supported by this "
        "server. Index: " +
        request.name);
  }
  items::Answer<items::KeySchema> key = MakeKey(request.key, definitions);
  if (auto* refused = std::get_if<items::Refused>(&key)) {
    return std::move(*refused);
  }
  return MakeIndex(request, std::get<items::KeySchema>(key), false);
}

items::Answer<items::Index> MakeLocalIndex(const IndexRequest& request,
                                           const Definitions& definitions,
                                           const items::KeySchema& table_key) {
  items::Answer<items::KeySchema> made = MakeKey(request.key, definitions);
  if (auto* refused = std::get_if<items::Refused>(&made)) {
    return std::move(*refused);
  }
  const auto& key = std::get<items::KeySchema>(made);
  if (!key.sort.has_value()) {
    return Invalid("Index KeySchema does not have a range key for index: " + request.name);
  }
  if (key.partition.name != table_key.partition.name) {
    return Invalid(
        fmt::format("Index KeySchema does not have the same leading hash key as table KeySchema "
                    "for index: {}. index hash key: {}, table hash key: {}",
                    request.name, key.partition.name, table_key.partition.name));
  }
  return MakeIndex(request, key, true);
}

std::optional<items::Refused> CheckUnits(const items::Throughput& throughput) {
  const std::pair<std::string_view, std::int64_t> units[] = {
      {"ReadCapacityUnits", throughput.read}, {"WriteCapacityUnits", throughput.write}};
  for (const auto& [name, number] : units) {
    if (number > kUnitsMax) {
      return Refuse(fmt::format("Given value {} for {} is out of bounds", number, name));
    }
  }
  return std::nullopt;
}

std::optional<items::Refused> CheckSameTypes(const items::KeySchema& key,
                                             const Definitions& definitions) {
  const auto check = [&](const items::KeyPart& part, std::string_view type) {
    const items::KeyPart* before = FindDefinition(definitions, part.name);
    if (before == nullptr || before->type == part.type) {
      return std::optional<items::Refused>();
    }
    const auto schema = [type](const items::KeyPart& one) {
      return fmt::format("Schema:[SchemaElement: key{{{}:{}:{}}}]", one.name,
                         values::TypeName(one.type), type);
    };
    return std::optional(
        Invalid(fmt::format("Attributes cannot be redefined. Please check that your attribute has "
                            "the same type as previously defined. Existing schema: {} New schema: "
                            "{}",
                            schema(*before), schema(part))));
  };
  std::optional<items::Refused> refused = check(key.partition, "HASH");
  if (!refused.has_value() && key.sort.has_value()) {
    refused = check(*key.sort, "RANGE");
  }
  return refused;
}

Definitions UsedDefinitions(const items::Table& table) {
  Definitions used;
  const auto add = [&used](const items::KeySchema& key) {
    if (FindDefinition(used, key.partition.name) == nullptr) {
      used.push_back(key.partition);
    }
    if (key.sort.has_value() && FindDefinition(used, key.sort->name) == nullptr) {
      used.push_back(*key.sort);
    }
  };
  add(table.key);
  for (const items::Index& index : table.indexes) {
    add(index.key);
  }
  return used;
}

std::string NamesOf(const Definitions& definitions) {
  std::vector<std::string_view> names;
  for (const items::KeyPart& part : definitions) {
    names.emplace_back(part.name);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

}  // namespace holdfast::dynamodb
