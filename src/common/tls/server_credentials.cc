#include "common/tls/server_credentials.h"

#include <utility>

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#include <grpcpp/security/server_credentials.h>

#include "common/base/check.h"

namespace holdfast::rpc {
namespace {

grpc_ssl_certificate_config_reload_status Fetch(void* keys,
                                                grpc_ssl_server_certificate_config** config) {
  *config = static_cast<ListenerKeys*>(keys)->TakeNews();
  return *config != nullptr ? GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW
                            : GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
}

void LookAtCaller(void* gate, grpc_auth_context* context, const grpc_metadata* /*metadata*/,
                  std::size_t /*count*/, grpc_process_auth_metadata_done_cb done, void* user_data) {
  std::vector<std::string> names;
  for (const char* property : {"x509_common_name", "x509_subject_alternative_name"}) {
    grpc_auth_property_iterator at = grpc_auth_context_find_properties_by_name(context, property);
    while (const grpc_auth_property* found = grpc_auth_property_iterator_next(&at)) {
      names.emplace_back(found->value, found->value_length);
    }
  }
  const std::string why_not = (*static_cast<CertificateGate*>(gate))(names);
  done(user_data, nullptr, 0, nullptr, 0,
       why_not.empty() ? GRPC_STATUS_OK : GRPC_STATUS_PERMISSION_DENIED, why_not.c_str());
}

// The C++ layer of gRPC has no credentials that ask for their certificate; its C layer has.
class AskingCredentials final : public grpc::ServerCredentials {
 public:
  AskingCredentials(ListenerKeys& keys, const CertificateGate& gate)
      : credentials_(grpc_ssl_server_credentials_create_with_options(
            grpc_ssl_server_credentials_create_options_using_config_fetcher(
                keys.asks_clients() ? GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY
                                    : GRPC_SSL_DONT_REQUEST_CLIENT_CERTIFICATE,
                Fetch, &keys))) {
    HF_CHECK(credentials_ != nullptr, "credentials with keys that were checked");
    if (gate) {
      grpc_server_credentials_set_auth_metadata_processor(
          credentials_,
          {LookAtCaller, [](void* state) { delete static_cast<CertificateGate*>(state); },
           new CertificateGate(gate)});
    }
  }
  ~AskingCredentials() override { grpc_server_credentials_release(credentials_); }
  AskingCredentials(const AskingCredentials&) = delete;
  AskingCredentials& operator=(const AskingCredentials&) = delete;

  void SetAuthMetadataProcessor(
      const std::shared_ptr<grpc::AuthMetadataProcessor>& /*processor*/) override {
    HF_CHECK(false, "a gate is given when they are made");
  }

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    return grpc_server_add_http2_port(server, address.c_str(), credentials_);
  }

  grpc_server_credentials* const credentials_;
};

}  // namespace

ListenerKeys::ListenerKeys(Pems pems) : asks_clients_(!pems.ca.empty()), pems_(std::move(pems)) {}

void ListenerKeys::Replace(Pems pems) {
  const std::lock_guard lock(mutex_);
  if (pems_ != pems) {
    pems_ = std::move(pems);
    news_ = true;
  }
}

grpc_ssl_server_certificate_config* ListenerKeys::TakeNews() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(news_, false)) {
    return nullptr;
  }
  const grpc_ssl_pem_key_cert_pair pair = {pems_.key.c_str(), pems_.certificate.c_str()};
  // gRPC insists on roots, also where it asks no client for a certificate.
  const std::string& roots = asks_clients_ ? pems_.ca : pems_.certificate;
  return grpc_ssl_server_certificate_config_create(roots.c_str(), &pair, 1);
}

std::shared_ptr<grpc::ServerCredentials> ServerCredentialsOf(ListenerKeys* keys,
                                                             const CertificateGate& gate) {
  return keys == nullptr ? grpc::InsecureServerCredentials()
                         : std::make_shared<AskingCredentials>(*keys, gate);
}

}  // namespace holdfast::rpc
