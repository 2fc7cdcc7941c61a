// The gRPC side of the agent's quota: its flags, its methods, and the rules that map the
// descriptors of Envoy to pools.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "agent/envoy/rules.h"
#include "agent/quota/agent.h"
#include "agent/quota/grpc_front.h"
#include "common/cmdline/command_line.h"

namespace holdfast::agent_daemon {

struct GrpcOptions {
  std::string listen;  // If this is empty, there is a listener only if there are rules.
  std::string rules;   // A file or a folder. It is empty if there are no rules.
  bool check_rules = false;
};

// Adds --grpc, --rules and --check-rules to a subcommand.
void AddGrpcOptions(cli::Verb& verb, GrpcOptions& options);

// Reads the rules. The result is empty without --rules.
Result<std::optional<envoy::Rules>> LoadRules(const GrpcOptions& options);

// Prints the commands that create the pools which the rules need. Returns the exit code.
int PrintPools(const cli::Invocation& invocation, const std::optional<envoy::Rules>& rules,
               const std::string& region);

// Returns HOST:PORT of the gRPC listener, or an empty string if there is none.
std::string GrpcAddressOf(const GrpcOptions& options);

// Returns the gRPC methods that spend quota. `agent` must outlive them.
Result<agent::GrpcFront::Methods> MakeQuotaMethods(std::optional<envoy::Rules> rules,
                                                   agent::Agent& agent);

// Returns how many different pools the rules name.
std::size_t CountPools(const std::optional<envoy::Rules>& rules);

}  // namespace holdfast::agent_daemon
