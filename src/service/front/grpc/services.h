// All gRPC services of a front: holdfast.v1, health, reflection, and either the links of agents or,
// at an agent, its own methods.
#pragma once

#include <functional>
#include <string>
#include <unordered_map>

#include "service/front/grpc/grpc_call.h"
#include "service/front/grpc/raw_call.h"

namespace holdfast::grpc_front {

// It belongs to the thread of the loop, and must outlive all calls.
class Services {
 public:
  Services(front::Loop& loop, http::HttpServer& server, RawMethods others);
  Services(const Services&) = delete;
  Services& operator=(const Services&) = delete;

  // Starts the call of a stream whose request satisfies rpc::IsCall.
  void Start(const StreamPtr& stream);
  // Ends the calls that the loop does not know.
  void Stop() { others_.Stop(); }

 private:
  using Starter = std::function<void(front::Loop&, StreamPtr)>;

  // `method` is a full name, such as "holdfast.v1.Locks.Watch".
  void Add(std::string method, Starter start);

  front::Loop& loop_;
  std::unordered_map<std::string, Starter> starters_;  // The key is the path of the method.
  ServiceNames names_;
  RawCalls others_;
};

}  // namespace holdfast::grpc_front
