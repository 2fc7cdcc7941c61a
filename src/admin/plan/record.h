// What administrators keep in a cluster's etcd: who is changing it, and how far the changes have
// got that outlast one command. docs/internals/formats/cluster.md has the format.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/cluster/machines.h"

namespace holdfast::admin {

// The right to change a cluster, which one run of a command has at a time.
struct Claim {
  std::string id;  // It is random, and differs for each run.
  std::string user;
  std::string host;
  std::int64_t process = 0;
  std::string command;
  WallTime began{};
  bool is_running = true;  // It is false once the command has failed and left its work unfinished.

  std::string owner() const { return user + "@" + host; }
  bool operator==(const Claim&) const = default;
};

// A replacement of the CAs that has begun.
struct CaProgress {
  std::string api_authority;   // The ID of the API's new CA, whose key is in the owner's folder.
  std::string node_authority;  // That of the nodes' new CA. It is empty once all have gone over.
  // It identifies the members at a time when the nodes' new CA had issued nothing yet. It is empty
  // if that is not known.
  std::string members;
  std::string owner;

  bool operator==(const CaProgress&) const = default;
};

struct Record {
  std::optional<Claim> claim;
  std::optional<CaProgress> replacement;
  // The machines that were last taken off the list, the oldest first. By them, a repeated command
  // is told from one with a mistyped name.
  std::vector<std::string> departed;
  // Only the global cluster has these two, because the tier lists neither kind of region. The first
  // has the clusters that still lack the identities of the others.
  std::map<std::string, cluster::Machines> joining;
  std::map<std::string, cluster::Machines> removed;

  // Returns the ID with which the supervisors refuse the requests of all other commands.
  std::string holder() const { return claim.has_value() && claim->is_running ? claim->id : ""; }
  bool operator==(const Record&) const = default;
};

std::string EncodeRecord(const Record& record);
// A text that is empty or damaged gives an empty record, so that damage never prevents a repair.
Record DecodeRecord(const std::string& text);

}  // namespace holdfast::admin
