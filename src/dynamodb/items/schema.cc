// Encodes and decodes table definitions.
#include "dynamodb/items/schema.h"

#include <algorithm>

#include "common/base/archive.h"
#include "common/base/errors.h"

namespace holdfast::values {

constexpr bool EnumInRange(Type type) {
  // Only key types are stored.
  return type == Type::kString || type == Type::kNumber || type == Type::kBinary;
}

}  // namespace holdfast::values

namespace holdfast::items {

// These must be outside the unnamed namespace, so that argument-dependent lookup finds them.
constexpr bool EnumInRange(ProjectionType projection) {
  return projection <= ProjectionType::kInclude;
}
constexpr bool EnumInRange(IndexState state) {
  return state <= IndexState::kDeleting;
}

template <class A>
static void Archive(A& a, KeyPart& part) {
  a(part.name, part.type);
}
void Archive(ArchiveWriter& a, KeySchema& key) {
  a(key.partition.front(), key.sort.empty() ? std::nullopt : std::optional(key.sort.front()));
}
void Archive(ArchiveReader& a, KeySchema& key) {
  std::optional<KeyPart> sort;
  a(key.partition.emplace_back(), sort);
  if (sort.has_value()) {
    key.sort.push_back(std::move(*sort));
  }
}
template <class A>
static void Archive(A& a, LatestStream& stream) {
  a(stream.label, stream.view, stream.enabled);
}
template <class A>
static void Archive(A& a, Throughput& throughput) {
  a(throughput.read, throughput.write);
}
template <class A>
static void Archive(A& a, Index& index) {
  a(index.id, index.name, index.key, index.local, index.projection, index.included,
    index.throughput, index.state);
}

namespace {

using Pairs = std::vector<std::pair<std::string, std::string>>;

// Returns names and values in alternation.
std::vector<std::string> Flatten(const Pairs& pairs) {
  std::vector<std::string> flat;
  for (const auto& [name, value] : pairs) {
    flat.push_back(name);
    flat.push_back(value);
  }
  return flat;
}

Pairs ToPairs(std::vector<std::string>&& flat) {
  Pairs pairs;
  for (std::size_t i = 0; i + 1 < flat.size(); i += 2) {
    pairs.emplace_back(std::move(flat[i]), std::move(flat[i + 1]));
  }
  return pairs;
}

std::vector<KeyPart> WithoutFirst(const std::vector<KeyPart>& parts) {
  return {parts.begin() + (parts.empty() ? 0 : 1), parts.end()};
}

// A record of format 1 ends after these fields.
template <class A>
void ArchiveTable(A& a, Table& table, std::vector<std::string>& tags,
                  std::vector<std::string>& passive_settings) {
  a(table.id, table.name, table.uuid, table.created, table.key, table.indexes, table.next_index,
    table.pays_per_request, table.throughput, table.deletion_protected, table.expiry_attribute,
    table.expiry_id, table.expiry_backfilled, tags, passive_settings);
}

}  // namespace

bool KeySchema::Contains(std::string_view attribute) const {
  const auto matches = [attribute](const KeyPart& part) { return part.name == attribute; };
  return std::any_of(partition.begin(), partition.end(), matches) ||
         std::any_of(sort.begin(), sort.end(), matches);
}

const Index* Table::FindIndex(std::string_view index) const {
  const auto found = std::find_if(indexes.begin(), indexes.end(),
                                  [index](const Index& one) { return one.name == index; });
  return found == indexes.end() ? nullptr : &*found;
}

std::string EncodeTable(const Table& table) {
  std::vector<std::string> tags = Flatten(table.tags);
  std::vector<std::string> passive_settings = Flatten(table.passive_settings);
  ByteWriter out;
  ArchiveWriter archive(out);
  // The writer does not modify the table.
  ArchiveTable(archive, const_cast<Table&>(table), tags, passive_settings);
  archive(table.stream);
  for (const Index& index : table.indexes) {
    archive(WithoutFirst(index.key.partition), WithoutFirst(index.key.sort));
  }
  return out.Take();
}

Result<Table> DecodeTable(std::string_view bytes) {
  Table table;
  std::vector<std::string> tags;
  std::vector<std::string> passive_settings;
  ByteReader in(bytes);
  ArchiveReader archive(in);
  ArchiveTable(archive, table, tags, passive_settings);
  if (!in.AtEnd()) {
    archive(table.stream);
    for (Index& index : table.indexes) {
      for (std::vector<KeyPart>* parts : {&index.key.partition, &index.key.sort}) {
        std::vector<KeyPart> further;
        archive(further);
        parts->insert(parts->end(), further.begin(), further.end());
      }
    }
  }
  if (!in.ok() || !in.AtEnd()) {
    return CorruptError("the description of a table is damaged");
  }
  table.tags = ToPairs(std::move(tags));
  table.passive_settings = ToPairs(std::move(passive_settings));
  return table;
}

}  // namespace holdfast::items
