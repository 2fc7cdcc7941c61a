// Starts the processes of the order demo and the order benchmark on loopback. They never reach AWS:
// their credentials are made up, and their DynamoDB is a local holdfast-dynamodb.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "tools/demo/fixture.h"

namespace holdfast::orders {

using demo::Process;

// The arguments of a command. Two lists can be concatenated with +.
using Arguments = std::vector<std::string>;
inline Arguments operator+(Arguments first, const Arguments& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

// Destroying it kills the processes and removes the directory.
class OrdersFixture {
 public:
  explicit OrdersFixture(bench::ScratchDirectory directory) : fixture_(std::move(directory)) {}

  // Returns the path of a file or subdirectory in the scratch directory.
  std::string PathOf(const std::string& name) const { return fixture_.PathOf(name); }
  // Starts a server with `--listen` on a free port, and blocks until it listens. `program` must lie
  // in the same directory as the running program. If it is empty, that program itself is started.
  Result<Process*> Start(const std::string& program, const Arguments& arguments);
  // Starts holdfast-dynamodb with these `--fault` rules and creates the tables. Returns the flags
  // with which an order service uses it.
  Result<Arguments> StartDynamoDb(const Arguments& faults);

 private:
  Arguments MakeCommand(const std::string& program) const;

  demo::Fixture fixture_;
};

// Returns an error once SIGINT or SIGTERM has arrived. From the first call on, these signals no
// longer end the process, so that the benchmark can return and destroy its fixture.
Status CheckNotInterrupted();

}  // namespace holdfast::orders
