#include "dynamodb/protocol/item_responses.h"

#include <algorithm>
#include <utility>

#include <absl/strings/escaping.h>

#include "common/base/overloaded.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/write.h"
#include "dynamodb/protocol/value_json.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {
namespace {

void WriteUnits(std::string_view name, items::HalfUnits units, JsonWriter& out) {
  out.Name(name);
  out.Raw(std::to_string(units / 2) + (units % 2 == 0 ? ".0" : ".5"));
}

void WriteIndexes(std::string_view name, const std::map<std::string, items::HalfUnits>& indexes,
                  JsonWriter& out) {
  if (indexes.empty()) {
    return;
  }
  out.Name(name);
  out.BeginObject();
  for (const auto& [index, units] : indexes) {
    out.Name(index);
    out.BeginObject();
    WriteUnits("CapacityUnits", units, out);
    out.EndObject();
  }
  out.EndObject();
}

void WriteTableCapacity(const items::Consumed& consumed, Capacity capacity, bool transaction,
                        JsonWriter& out) {
  out.BeginObject();
  out.Name("TableName");
  out.String(consumed.table);
  WriteUnits("CapacityUnits", consumed.total(), out);
  if (transaction) {
    WriteUnits(consumed.writes ? "WriteCapacityUnits" : "ReadCapacityUnits", consumed.total(), out);
  }
  if (capacity == Capacity::kIndexes) {
    out.Name("Table");
    out.BeginObject();
    WriteUnits("CapacityUnits", consumed.of_table, out);
    out.EndObject();
    WriteIndexes("LocalSecondaryIndexes", consumed.of_local, out);
    WriteIndexes("GlobalSecondaryIndexes", consumed.of_global, out);
  }
  out.EndObject();
}

void AppendKeyValue(const values::Value& value, std::string& out) {
  JsonWriter json;
  if (const auto* text = value.As<std::string>()) {
    json.String(*text);
  } else if (const auto* number = value.As<values::Decimal>()) {
    json.Raw(number->Text());
  } else if (const auto* binary = value.As<values::Binary>()) {
    json.String(absl::Base64Escape(binary->bytes));
  }
  out += json.Take();
}

void WritePartition(const values::Map& partition, JsonWriter& out) {
  out.BeginObject();
  out.Name("ItemCollectionKey");
  WriteItem(partition, out);
  out.Name("SizeEstimateRangeGB");
  out.Raw("[0.0,1.0]");
  out.EndObject();
}

}  // namespace

void AddTo(AllConsumed& sums, const items::Consumed& consumed) {
  const auto same = std::find_if(sums.begin(), sums.end(), [&](const items::Consumed& sum) {
    return sum.table == consumed.table;
  });
  if (same == sums.end()) {
    sums.push_back(consumed);
  } else {
    same->Add(consumed);
  }
}

items::HalfUnits TotalOf(const AllConsumed& sums) {
  items::HalfUnits total = 0;
  for (const items::Consumed& consumed : sums) {
    total += consumed.total();
  }
  return total;
}

void WriteConsumed(const items::Consumed& consumed, Capacity capacity, JsonWriter& out) {
  if (capacity != Capacity::kNone) {
    out.Name("ConsumedCapacity");
    WriteTableCapacity(consumed, capacity, false, out);
  }
}

void WriteConsumed(const AllConsumed& consumed, Capacity capacity, bool transaction,
                   JsonWriter& out) {
  if (capacity == Capacity::kNone) {
    return;
  }
  out.Name("ConsumedCapacity");
  out.BeginArray();
  for (const items::Consumed& of_table : consumed) {
    WriteTableCapacity(of_table, capacity, transaction, out);
  }
  out.EndArray();
}

values::Map KeyOf(const items::Action& action, const items::Table* table) {
  if (table == nullptr) {
    return {};
  }
  return std::visit(Overloaded{
                        [table](const items::Put& put) {
                          return items::KeyAttributes(*table, nullptr, put.item);
                        },
                        [](const auto& other) { return other.key; },
                    },
                    action);
}

void Collections::Add(const items::Action& action) {
  const items::Table* table = store_.FindTable(items::TableOf(action));
  const bool counts =
      table != nullptr && std::any_of(table->indexes.begin(), table->indexes.end(),
                                      [](const items::Index& index) { return index.local; });
  if (!counts) {
    return;
  }
  const std::string& name = table->key.partition.name;
  const values::Map key = KeyOf(action, table);
  const values::Value* value = key.Find(name);
  if (value == nullptr) {
    return;  // a repetition, from before the table was made anew
  }
  const values::Map partition = {{name, *value}};
  std::vector<values::Map>& partitions = partitions_[table->name];
  if (std::find(partitions.begin(), partitions.end(), partition) == partitions.end()) {
    partitions.push_back(partition);
  }
}

void Collections::WriteOne(JsonWriter& out) const {
  if (!partitions_.empty()) {
    out.Name("ItemCollectionMetrics");
    WritePartition(partitions_.begin()->second.front(), out);
  }
}

void Collections::WriteAll(JsonWriter& out) const {
  if (partitions_.empty()) {
    return;
  }
  out.Name("ItemCollectionMetrics");
  out.BeginObject();
  for (const auto& [table, partitions] : partitions_) {
    out.Name(table);
    out.BeginArray();
    for (const values::Map& partition : partitions) {
      WritePartition(partition, out);
    }
    out.EndArray();
  }
  out.EndObject();
}

std::string KeyText(const values::Map& key) {
  std::string text;
  for (const values::Attribute& attribute : key) {
    text += text.empty() ? "" : ",";
    text += attribute.name;
    text += '=';
    AppendKeyValue(attribute.value, text);
  }
  return text;
}

Reply Concerning(Reply&& reply, const std::string& table, const values::Map& key) {
  reply.table = table;
  reply.key = KeyText(key);
  return std::move(reply);
}

}  // namespace holdfast::dynamodb
