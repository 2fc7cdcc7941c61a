// The client that operator commands use. It calls the HTTP API of a running service, or opens a
// store itself and calls the same API in-process.
#pragma once

#include <memory>
#include <string>

#include "orders/admin/admin_request.h"
#include "orders/server/service.h"

namespace holdfast::orders {

class AdminClient {
 public:
  // Creates a client of the running service at that address.
  explicit AdminClient(Remote service);
  // Creates a client that opens the configured store.
  static Result<AdminClient> Open(const Config& config, ServiceHost::Purpose purpose);

  // These block, and return the JSON body of a successful response.
  Result<std::string> Get(const std::string& target) const { return Send("GET", target, ""); }
  Result<std::string> Post(const std::string& target, const std::string& json) const {
    return Send("POST", target, json);
  }
  // Like Get(), but parses the body.
  template <typename T>
  Result<T> Read(const std::string& target) const {
    const Result<std::string> json = Get(target);
    return json.ok() ? FromJson<T>(*json) : json.error();
  }

  // Returns the loop on which the requests of MakeSender() make progress.
  EventLoop& loop();
  // Returns a sender for concurrent requests. The client must outlive it, and must not be moved.
  RetryingSender MakeSender();
  // Lets a store that this client opened finish its background writes.
  void Drain() const;

 private:
  Result<std::string> Send(const std::string& method, const std::string& target,
                           const std::string& json) const;
  Task<AdminResponse> CallLocal(AdminRequest request) const;
  Task<AdminResponse> CallRemote(AdminRequest request);
  Result<fetch::Request> ToRemoteRequest(const AdminRequest& request) const;
  AdminResponse FromRemoteResponse(const AdminRequest& request, fetch::Response response) const;

  Remote service_;
  Status may_send_;  // It is an error if a token would leave the machine without TLS, unasked.
  std::unique_ptr<ServiceHost> local_;      // Null if the service is remote.
  std::unique_ptr<EventLoop> remote_loop_;  // Created when it is first needed.
};

}  // namespace holdfast::orders
