// Reads on one state of all tables, whatever is written meanwhile. From any thread, one at a time.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

class Catalog;

class Reader {
 public:
  Reader(std::shared_ptr<const Catalog> catalog, std::unique_ptr<keyspace::View> view);
  ~Reader();
  Reader(Reader&&) noexcept;
  Reader& operator=(Reader&&) = delete;

  // With the number and the bytes of its items. Null: there is none. Valid as long as the reader.
  const Table* FindTable(const std::string& name) const;
  std::vector<std::string> TableNames() const;  // ascending

  Answer<Found> Find(const Get& get) const;
  // All of one moment, in the order of the keys; refused with kCanceled as a whole.
  Answer<std::vector<Found>> FindTogether(const std::vector<Get>& gets) const;
  // Up to 1 MB of items before the filter, or up to the limit.
  Answer<Page> Find(const Query& query) const;
  Answer<Page> Find(const Scan& scan) const;

 private:
  Answer<Found> FindAt(const Table& table, const std::string& place, bool consistent) const;

  std::shared_ptr<const Catalog> catalog_;
  std::unique_ptr<keyspace::View> view_;
  mutable std::map<std::string, Table> described_;
};

}  // namespace holdfast::items
