// Connects the quota commands to the running agent.
#include "agent/resp/resp_front.h"

#include <string>
#include <utility>

#include "client/library/wire.h"

namespace holdfast::agent {
namespace {

// Administers pools over the agent's connection to the service.
class AgentPoolAdmin final : public PoolAdmin {
 public:
  AgentPoolAdmin(Agent& agent, std::string name_space)
      : agent_(agent), name_space_(std::move(name_space)) {}

  void DescribePool(const std::string& pool, Callback<client::Pool> done) override {
    Call(client::EncodeDescribePool(name_space_, pool), client::DecodeDescribePool,
         std::move(done));
  }
  void SetPool(const std::string& pool, const client::PoolSpec& spec,
               Callback<client::SetPoolResult> done) override {
    Call(client::EncodeSetPool(name_space_, pool, spec), client::DecodeSetPool, std::move(done));
  }
  void OnPoolFound(const std::string& pool) override { agent_.OnLeasedPoolCreated(pool); }

 private:
  template <typename T>
  void Call(const client::RawRequest& request, Result<T> (*decode)(std::string_view),
            Callback<T> done) {
    agent_.CallService(request, ThrottlePools::kCallTimeout,
                       [decode, done = std::move(done)](const Result<std::string>& body) {
                         done(body.ok() ? decode(*body) : Result<T>(body.error()));
                       });
  }

  Agent& agent_;
  const std::string name_space_;
};

}  // namespace

std::shared_ptr<resp::CommandExtension> MakeQuotaExtension(Agent& agent,
                                                           const RespFrontOptions& options) {
  static SystemClock clock;
  return std::make_shared<QuotaCommands>(
      agent, std::bind_front(&Agent::DecideInOrder, &agent),
      std::make_unique<AgentPoolAdmin>(agent, options.name_space), clock, options);
}

Result<std::unique_ptr<resp::ExtensionServer>> StartRespFront(Agent& agent,
                                                              const RespFrontOptions& options) {
  if (options.listen.find(':') == std::string::npos) {
    return InvalidArgument("resp", "HOST:PORT", options.listen + " is not a valid listen address");
  }
  return resp::ExtensionServer::Start(options.listen, MakeQuotaExtension(agent, options));
}

}  // namespace holdfast::agent
