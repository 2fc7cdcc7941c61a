// The tables of the order service: how they are made, and the seal that says what they are for.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "orders/core/records.h"
#include "orders/core/environment.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {

// A template in JSON.
std::string CloudFormationOf(const std::string& prefix);

class Tables {
 public:
  Tables(Wire& wire, World& world, std::string prefix)
      : wire_(wire), world_(world), prefix_(std::move(prefix)) {}

  // Makes what is missing, and waits until all can be used. The names of those that are new.
  Task<Result<std::vector<std::string>>> Create();

  struct Condition {
    std::optional<Role> role;  // none: they have no seal
    // They hold records, and are not the tables that were sealed: a restore makes new ones (O13).
    bool restored = false;
  };
  // kNotFound: one is missing. kUnsupported: of another program, or of a newer release.
  Task<Result<Condition>> Inspect();
  // Before a service or a tool changes anything: new tables become its, others have to be.
  Task<Status> Claim(Role role);
  // After Inspect and a repair.
  Task<Status> Seal(Role role);

 private:
  // The body of its success. kNotFound, kAlreadyExists: of the table.
  Task<Result<std::string>> Call(const WireRequest& request);
  Task<Result<Record>> ReadFirst(const Question& question);
  // Its id, when it can be used.
  Task<Result<std::string>> AwaitTable(Table table);
  Task<Status> EnablePurge();

  Wire& wire_;
  World& world_;
  const std::string prefix_;
  std::string ids_;  // as they were inspected
};

}  // namespace holdfast::orders
