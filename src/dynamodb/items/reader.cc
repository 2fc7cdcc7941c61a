#include "dynamodb/items/reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "dynamodb/items/catalog.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/range_read.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/items/transaction.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

constexpr const char* kNoTable = "Requested resource not found";

Refused Invalid(std::string message) {
  return {.why = Refusal::kValidation, .message = std::move(message)};
}

bool IsKeyOf(const KeySchema& key, const std::string& name) {
  return name == key.partition.name || (key.sort.has_value() && name == key.sort->name);
}

bool Projects(const Table& table, const Index& index, const std::string& name) {
  return index.projected == Projected::kAll || IsKeyOf(table.key, name) ||
         IsKeyOf(index.key, name) ||
         std::find(index.included.begin(), index.included.end(), name) != index.included.end();
}

// What Query and Scan have in common.
template <typename Request>
Answer<Walk> Begin(const Catalog& catalog, const Request& request) {
  Walk walk{.table = catalog.Find(request.table),
            .consistent = request.consistent,
            .filter = &request.filter,
            .projection = &request.projection,
            .limit = request.limit};
  if (walk.table == nullptr) {
    return Refused{.why = Refusal::kNotFound, .message = kNoTable};
  }
  if (request.index.empty()) {
    return walk;
  }
  walk.index = walk.table->FindIndex(request.index);
  if (walk.index == nullptr) {
    return Invalid("The table does not have the specified index: " + request.index);
  }
  if (walk.index->state != State::kActive) {
    return Invalid("Cannot read from backfilling global secondary index: " + request.index);
  }
  if (!walk.index->local && request.consistent) {
    return Invalid("Consistent reads are not supported on global secondary indexes");
  }
  std::set<std::string> lacking;
  if (request.projection.has_value()) {
    for (const expression::Path& path : *request.projection) {
      if (!Projects(*walk.table, *walk.index, path.attribute)) {
        lacking.insert(path.attribute);
      }
    }
  }
  const bool needs_all = request.all_attributes && walk.index->projected != Projected::kAll;
  if (!walk.index->local && needs_all) {
    return Invalid(fmt::format(
        "One or more parameter values were invalid: Select type ALL_ATTRIBUTES is not "
        "supported for global secondary index {} because its projection type is not ALL",
        request.index));
  }
  if (!walk.index->local && !lacking.empty()) {
    return Invalid(
        fmt::format("One or more parameter values were invalid: Global secondary index {} does not "
                    "project [{}]",
                    request.index, fmt::join(lacking, ", ")));
  }
  walk.fetches = needs_all || !lacking.empty();
  return walk;
}

const KeySchema& KeyOf(const Walk& walk) {
  return walk.index == nullptr ? walk.table->key : walk.index->key;
}

std::string BaseOf(const Walk& walk) {
  return walk.index == nullptr ? ItemsOf(walk.table->id)
                               : EntriesOf(walk.table->id, walk.index->id);
}

// Where in the keyspace a page ended.
Or<std::string> PlaceOfStart(const Walk& walk, const values::Map& start) {
  const values::Map key = KeyAttributes(*walk.table, walk.index, start);
  const bool fits = key == start && (walk.index == nullptr || IsIn(*walk.index, start));
  values::Map primary = KeyAttributes(*walk.table, nullptr, start);
  Or<std::string> place = PlaceOfKey(*walk.table, primary);
  if (!fits || std::holds_alternative<Fault>(place)) {
    return Fault{.message =
                     "The provided starting key is invalid: The provided key element does not "
                     "match the schema"};
  }
  return walk.index == nullptr ? place : PlaceOfEntry(*walk.table, *walk.index, start);
}

// From where the last page ended. False: that is not within the range.
bool Continue(const std::string& place, Walk& walk) {
  if (place < walk.begin || place >= walk.end) {
    return false;
  }
  if (walk.backward) {
    walk.end = place;
  } else {
    walk.begin = place + '\0';
  }
  return true;
}

std::optional<Refused> CheckType(const KeyPart& part, const values::Value& value) {
  if (value.type() != part.type) {
    return Invalid(
        "One or more parameter values were invalid: Condition parameter type does not match schema "
        "type");
  }
  const auto* text = value.As<std::string>();
  const auto* binary = value.As<values::Binary>();
  if ((text != nullptr && text->empty()) || (binary != nullptr && binary->bytes.empty())) {
    return Invalid(fmt::format(
        "One or more parameter values are not valid. The AttributeValue for a key attribute "
        "cannot contain an empty {} value. Key: {}",
        text != nullptr ? "string" : "binary", part.name));
  }
  return std::nullopt;
}

std::optional<Refused> SetRange(const expression::KeyRange& range, Walk& walk) {
  const KeySchema& key = KeyOf(walk);
  if (std::optional<Refused> refused = CheckType(key.partition, range.partition)) {
    return refused;
  }
  const std::string partition = PartitionPrefix(BaseOf(walk), range.partition);
  walk.begin = partition;
  walk.end = Behind(partition);
  const auto ordered = [&partition](const values::Value& value) {
    std::string place = partition;
    values::AppendOrdered(value, place);
    return place;
  };
  for (const auto* bound : {&range.low, &range.high}) {
    if (bound->has_value()) {
      if (std::optional<Refused> refused = CheckType(*key.sort, (*bound)->value)) {
        return refused;
      }
    }
  }
  if (range.low.has_value()) {
    const std::string place = ordered(range.low->value);
    walk.begin = range.low->inclusive ? place : Behind(place);
  }
  if (range.high.has_value()) {
    const std::string place = ordered(range.high->value);
    walk.end = range.high->inclusive ? Behind(place) : place;
  }
  if (range.prefix.has_value()) {
    if (std::optional<Refused> refused = CheckType(*key.sort, *range.prefix)) {
      return refused;
    }
    if (range.prefix->type() == values::Type::kNumber) {
      return Invalid("Query key condition not supported");
    }
    walk.begin = partition;
    values::AppendOrderedPrefix(*range.prefix, walk.begin);
    walk.end = Behind(walk.begin);
  }
  return std::nullopt;
}

std::optional<Refused> CheckFilter(const Query& query, const KeySchema& key) {
  if (query.filter.has_value()) {
    for (const std::string& name : expression::AttributesOf(*query.filter)) {
      if (IsKeyOf(key, name)) {
        return Invalid(
            "Filter Expression can only contain non-primary key attributes: Primary key "
            "attribute: " +
            name);
      }
    }
  }
  return std::nullopt;
}

}  // namespace

Reader::Reader(std::shared_ptr<const Catalog> catalog, std::unique_ptr<keyspace::View> view)
    : catalog_(std::move(catalog)), view_(std::move(view)) {}
Reader::~Reader() = default;
Reader::Reader(Reader&&) noexcept = default;

const Table* Reader::FindTable(const std::string& name) const {
  const Table* table = catalog_->Find(name);
  if (table == nullptr) {
    return nullptr;
  }
  const auto [place, is_new] = described_.try_emplace(name);
  if (is_new) {
    const Result<std::optional<std::string>> sizes = view_->Get(CountsKey(table->id));
    place->second =
        WithSizes(*table, sizes.ok() && sizes->has_value() ? DecodeSizes(**sizes) : Sizes());
  }
  return &place->second;
}

std::vector<std::string> Reader::TableNames() const {
  std::vector<std::string> names;
  for (const auto& [name, table] : catalog_->tables) {
    names.push_back(name);
  }
  return names;
}

Answer<Found> Reader::Find(const Get& get) const {
  const Table* table = catalog_->Find(get.table);
  if (table == nullptr) {
    return Refused{.why = Refusal::kNotFound, .message = kNoTable};
  }
  const Or<std::string> place = PlaceOfKey(*table, get.key);
  if (const auto* fault = std::get_if<Fault>(&place)) {
    return Invalid(fault->message);
  }
  return FindAt(*table, std::get<std::string>(place), get.consistent);
}

Answer<Found> Reader::FindAt(const Table& table, const std::string& place, bool consistent) const {
  const Result<std::optional<std::string>> bytes = view_->Get(place);
  if (!bytes.ok()) {
    return Refused{.why = Refusal::kStorage, .message = bytes.error().message};
  }
  Found found;
  if (bytes->has_value()) {
    found.item = values::Decode(**bytes);
    if (!found.item.has_value()) {
      return Refused{.why = Refusal::kStorage, .message = "a stored item is damaged"};
    }
  }
  const std::size_t size = found.item.has_value() ? values::SizeOf(*found.item) : 0;
  found.consumed = {.table = table.name, .writes = false, .of_table = ReadUnits(size, consistent)};
  return found;
}

Answer<std::vector<Found>> Reader::FindTogether(const std::vector<Get>& gets) const {
  std::vector<Reason> reasons(gets.size());
  std::vector<std::string> places;
  bool failed = false;
  for (const Get& get : gets) {
    if (catalog_->Find(get.table) == nullptr) {
      return Refused{.why = Refusal::kNotFound, .message = kNoTable};
    }
  }
  std::set<std::string> seen;
  for (std::size_t i = 0; i < gets.size(); ++i) {
    Or<std::string> place = PlaceOfKey(*catalog_->Find(gets[i].table), gets[i].key);
    if (auto* fault = std::get_if<Fault>(&place)) {
      if (fault->whole) {
        return Invalid(std::move(fault->message));
      }
      if (!failed) {
        reasons[i] = {ReasonCode::kValidation, std::move(fault->message), std::nullopt};
      }
      failed = true;
      continue;
    }
    places.push_back(std::get<std::string>(std::move(place)));
    if (!seen.insert(places.back()).second) {
      return Invalid("Transaction request cannot include multiple operations on one item");
    }
  }
  for (std::size_t i = 0; !failed && i < places.size(); ++i) {
    if (catalog_->held.count(places[i]) > 0) {
      reasons[i] = Conflicted();
    }
  }
  if (failed || std::any_of(reasons.begin(), reasons.end(), [](const Reason& reason) {
        return reason.code != ReasonCode::kNone;
      })) {
    return Canceled(std::move(reasons));
  }
  std::vector<Found> found;
  for (std::size_t i = 0; i < gets.size(); ++i) {
    Answer<Found> one = FindAt(*catalog_->Find(gets[i].table), places[i], true);
    if (auto* refused = std::get_if<Refused>(&one)) {
      return std::move(*refused);
    }
    found.push_back(std::get<Found>(std::move(one)));
    found.back().consumed.of_table *= 2;
  }
  return found;
}

Answer<Page> Reader::Find(const Query& query) const {
  Answer<Walk> begun = Begin(*catalog_, query);
  if (auto* refused = std::get_if<Refused>(&begun)) {
    return std::move(*refused);
  }
  Walk& walk = std::get<Walk>(begun);
  walk.backward = query.backward;
  const KeySchema& key = KeyOf(walk);
  const Result<expression::KeyRange> range = expression::KeyRangeOf(
      query.key_condition,
      {key.partition.name, key.sort.has_value() ? key.sort->name : std::string()});
  if (!range.ok()) {
    return Invalid(range.error().message);
  }
  if (std::optional<Refused> refused = CheckFilter(query, key)) {
    return std::move(*refused);
  }
  if (std::optional<Refused> refused = SetRange(*range, walk)) {
    return std::move(*refused);
  }
  if (query.start_after.has_value()) {
    const Or<std::string> place = PlaceOfStart(walk, *query.start_after);
    if (const auto* fault = std::get_if<Fault>(&place)) {
      return Invalid(fault->message);
    }
    if (!Continue(std::get<std::string>(place), walk)) {
      return Invalid(
          "The provided starting key is outside query boundaries based on provided "
          "conditions");
    }
  }
  return ReadPage(*view_, walk);
}

Answer<Page> Reader::Find(const Scan& scan) const {
  Answer<Walk> begun = Begin(*catalog_, scan);
  if (auto* refused = std::get_if<Refused>(&begun)) {
    return std::move(*refused);
  }
  Walk& walk = std::get<Walk>(begun);
  const std::string base = BaseOf(walk);
  walk.begin = SegmentBegin(base, scan.segment, scan.segments);
  walk.end = SegmentBegin(base, scan.segment + 1, scan.segments);
  if (scan.start_after.has_value()) {
    const Or<std::string> place = PlaceOfStart(walk, *scan.start_after);
    if (const auto* fault = std::get_if<Fault>(&place)) {
      return Invalid(fault->message);
    }
    if (!Continue(std::get<std::string>(place), walk)) {
      return Invalid(
          fmt::format("The provided starting key is invalid: Invalid ExclusiveStartKey. Please use "
                      "ExclusiveStartKey with correct Segment. TotalSegments: {} Segment: {}",
                      scan.segments, scan.segment));
    }
  }
  return ReadPage(*view_, walk);
}

}  // namespace holdfast::items
