#include "dynamodb/items/schema.h"

#include <algorithm>

#include "common/base/archive.h"
#include "common/base/errors.h"

namespace holdfast::values {

constexpr bool EnumInRange(Type type) {
  return type == Type::kString || type == Type::kNumber || type == Type::kBinary;  // of keys
}

}  // namespace holdfast::values

namespace holdfast::items {

// Not in an unnamed namespace, where ArchiveWriter would not find them.
constexpr bool EnumInRange(Projected projected) {
  return projected <= Projected::kInclude;
}
constexpr bool EnumInRange(State state) {
  return state <= State::kDeleting;
}

template <class A>
static void Archive(A& a, KeyPart& part) {
  a(part.name, part.type);
}
template <class A>
static void Archive(A& a, KeySchema& key) {
  a(key.partition, key.sort);
}
template <class A>
static void Archive(A& a, Throughput& throughput) {
  a(throughput.read, throughput.write);
}
template <class A>
static void Archive(A& a, Index& index) {
  a(index.id, index.name, index.key, index.local, index.projected, index.included, index.throughput,
    index.state);
}

namespace {

using Pairs = std::vector<std::pair<std::string, std::string>>;

// Name and value alternate.
std::vector<std::string> Flat(const Pairs& pairs) {
  std::vector<std::string> flat;
  for (const auto& [name, value] : pairs) {
    flat.push_back(name);
    flat.push_back(value);
  }
  return flat;
}

Pairs Paired(std::vector<std::string>&& flat) {
  Pairs pairs;
  for (std::size_t i = 0; i + 1 < flat.size(); i += 2) {
    pairs.emplace_back(std::move(flat[i]), std::move(flat[i + 1]));
  }
  return pairs;
}

// Later builds add fields with Later, behind all others.
template <class A>
void ArchiveTable(A& a, Table& table, std::vector<std::string>& tags,
                  std::vector<std::string>& remembered) {
  a(table.id, table.name, table.uuid, table.created, table.key, table.indexes, table.next_index,
    table.pays_per_request, table.throughput, table.deletion_protected, table.expiry_attribute,
    table.expiry_id, table.expiry_filled, tags, remembered);
}

}  // namespace

const Index* Table::FindIndex(std::string_view index) const {
  const auto found = std::find_if(indexes.begin(), indexes.end(),
                                  [index](const Index& one) { return one.name == index; });
  return found == indexes.end() ? nullptr : &*found;
}

std::string EncodeTable(const Table& table) {
  std::vector<std::string> tags = Flat(table.tags);
  std::vector<std::string> remembered = Flat(table.remembered);
  ByteWriter out;
  ArchiveWriter archive(out);
  ArchiveTable(archive, const_cast<Table&>(table), tags, remembered);  // only reads
  return out.Take();
}

Result<Table> DecodeTable(std::string_view bytes) {
  Table table;
  std::vector<std::string> tags;
  std::vector<std::string> remembered;
  ByteReader in(bytes);
  ArchiveReader archive(in);
  ArchiveTable(archive, table, tags, remembered);
  if (!in.ok() || !in.AtEnd()) {
    return CorruptError("the description of a table is damaged");
  }
  table.tags = Paired(std::move(tags));
  table.remembered = Paired(std::move(remembered));
  return table;
}

}  // namespace holdfast::items
