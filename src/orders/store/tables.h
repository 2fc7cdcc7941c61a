// Creates and verifies the tables of the order service. A marker record, the seal, stores the
// format, the role (home or mirror) and the ids of the tables, which reveals a restore from a
// backup.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "orders/core/environment.h"
#include "orders/core/records.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {

// Returns a CloudFormation template of the tables, in JSON.
std::string MakeCloudFormationTemplate(const std::string& prefix);

class Tables {
 public:
  Tables(DynamoTransport& transport, Environment& env, std::string prefix)
      : transport_(transport), env_(env), prefix_(std::move(prefix)) {}

  // Creates the missing tables and waits until all are usable. Returns the names of the new ones.
  Task<Result<std::vector<std::string>>> Create();

  struct Inspection {
    std::optional<Role> role;  // Empty if the tables have no seal.
    // True if the tables hold records but are not the ones that were sealed. A restore creates new
    // tables, and they may contain partial transactions.
    bool restored = false;
  };
  // Examines the tables. Returns kNotFound if one is missing, and kUnsupported if they belong to
  // another program or a newer release.
  Task<Result<Inspection>> Inspect();
  // Must be called before anything is written. Seals new tables for `role`, and refuses tables that
  // were restored or have another role.
  Task<Status> Claim(Role role);
  // Writes the seal, for example after a repair. Inspect() must have been called.
  Task<Status> Seal(Role role);

 private:
  // Sends a request with retries and returns the response body. kNotFound and kAlreadyExists refer
  // to the table.
  Task<Result<std::string>> Call(const DynamoRequest& request);
  Task<Result<Record>> ReadFirst(const StoreRequest& request);
  // Waits until the table is usable, and returns its id.
  Task<Result<std::string>> AwaitTable(Table table);
  Task<Status> EnablePurge();

  DynamoTransport& transport_;
  Environment& env_;
  const std::string prefix_;
  std::string ids_;  // The table ids that Inspect() found.
};

}  // namespace holdfast::orders
