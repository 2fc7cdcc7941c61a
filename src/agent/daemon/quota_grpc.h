// The gRPC listener of `holdfast agent`, and the rules that Envoy's descriptors are decided by.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "agent/envoy/rules.h"
#include "agent/quota/agent.h"
#include "agent/quota/grpc_front.h"
#include "common/cmdline/command_line.h"

namespace holdfast::cli {

struct GrpcOptions {
  std::string listen;  // empty: only if there are rules
  std::string rules;   // a file or folder; empty: none
  bool check_rules = false;
};

void AddGrpcOptions(Verb& verb, GrpcOptions& options);

// Nothing without --rules.
Result<std::optional<envoy::Rules>> RulesOf(const GrpcOptions& options);

// Prints what makes the pools that the rules need.
int PrintPoolsOf(const Invocation& invocation, const std::optional<envoy::Rules>& rules,
                 const std::string& region);

// HOST:PORT; empty: there is no such listener.
std::string ListenOf(const GrpcOptions& options);

// Those of quota. The agent has to outlive them.
Result<agent::GrpcFront::Methods> MethodsOf(std::optional<envoy::Rules> rules, agent::Agent& agent);

std::size_t PoolsOf(const std::optional<envoy::Rules>& rules);

}  // namespace holdfast::cli
