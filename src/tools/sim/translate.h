// Between what the client library says and what the engine understands, without the bytes between
// them (client/library/wire_test.cc and server/convert_test.cc look after those).
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "client/library/machine.h"
#include "service/core/command.h"
#include "service/core/outcome.h"
#include "service/engine/front.h"

namespace holdfast::sim {

// These three convert the mode of a request or a grant. Nothing means exclusive.
std::optional<core::Share> ShareOf(const client::AcquireRequest& request);
void SetShare(const std::optional<core::Share>& share, client::AcquireRequest& request);
std::optional<core::SharedHold> SharedHoldOf(const client::Grant& grant);

// Of a request that the simulated clients make.
core::Command CommandOf(const client::Request& request, const std::string& principal,
                        const std::string& name_space);

// Returns the failure that the client's transport would report for an error of the service.
client::Failure FailureOf(const Error& error);

// The answer to `request`, or the failure as the client's transport would report it.
std::variant<client::Reply, client::Failure> ReplyOf(const client::Request& request,
                                                     const engine::Reply& reply);

}  // namespace holdfast::sim
