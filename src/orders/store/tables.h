// Creates and verifies the tables of the order service. The seal holds the ids of the tables, which
// reveals a restore from a backup.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "orders/core/environment.h"
#include "orders/core/records.h"
#include "orders/core/seal.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {

// Returns a CloudFormation template of the tables, in JSON.
std::string MakeCloudFormationTemplate(const std::string& prefix);

class Tables {
 public:
  Tables(DynamoTransport& transport, Environment& env, std::string prefix)
      : transport_(transport), env_(env), prefix_(std::move(prefix)) {}

  // Creates the missing tables and indexes, and waits until all are usable. Returns the names of
  // the new tables.
  Task<Result<std::vector<std::string>>> Create();

  struct Inspection {
    // The stored seal, or else the one that these tables should get. That has no role yet.
    Seal seal;
    bool sealed = false;
    // The ids of the tables. They differ from those in the seal if the tables were restored.
    std::string ids;
    // True if the tables hold records but are not the ones that were sealed. A restore creates new
    // tables, and they may contain partial transactions.
    bool restored = false;
    bool has_lists = true;  // The table and the index that format 1 lacks are usable.
  };
  // Examines the tables. Returns kNotFound if a table of format 1 is missing, and
  // kUnsupported if they belong to another program or a newer release.
  Task<Result<Inspection>> Inspect();
  // Must be called with the result of Inspect() before anything is written. It refuses tables that
  // were restored or have another role, seals new ones, and returns the seal. Without a `role`, any
  // is accepted.
  Task<Result<Seal>> Claim(Inspection found, std::optional<Role> role);
  // Fails if the IAM policy denies BatchGetItem. Only some requests read several shards at once, so
  // a service would otherwise seem to work until an item runs low.
  Task<Status> CheckBatchReads();

 private:
  struct TableState {
    std::string id;
    bool has_time_index = false;
    bool time_index_usable = false;
  };

  // Sends a request with retries and returns the response body. kNotFound and kAlreadyExists refer
  // to the table.
  Task<Result<std::string>> Call(const DynamoRequest& request);
  Task<Result<Record>> ReadFirst(const StoreRequest& request);
  // Waits until the table is usable.
  Task<Result<TableState>> AwaitTable(Table table);
  Task<Status> AddTimeIndex();
  Task<Status> EnablePurge();

  DynamoTransport& transport_;
  Environment& env_;
  const std::string prefix_;
};

}  // namespace holdfast::orders
