// Tells a node's supervisor that the node is alive, and whether it is ready.
#pragma once

#include <functional>
#include <thread>

namespace holdfast::process {

// A supervisor sets this variable for its node, and passes a socket as this descriptor.
inline constexpr const char* kSupervisedVariable = "HOLDFAST_SUPERVISED";
inline constexpr int kHeartbeatDescriptor = 3;
// Each heartbeat is one of these bytes.
inline constexpr char kHeartbeatReady = '1';
inline constexpr char kHeartbeatNotReady = '0';
inline constexpr char kHeartbeatFailed = '2';      // The node is in the role `failed`.
inline constexpr char kHeartbeatAwaitsTier = '3';  // It is ready, but grants nothing yet.

bool IsSupervised();

// The thread calls `next_beat` for each heartbeat. Without a supervisor, no thread is started.
std::jthread StartHeartbeat(std::function<char()> next_beat);

}  // namespace holdfast::process
