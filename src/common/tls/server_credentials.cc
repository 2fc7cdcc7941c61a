// Implements reloadable server credentials on gRPC's C API.
#include "common/tls/server_credentials.h"

#include <utility>

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/version_info.h>
#if GRPC_CPP_VERSION_MINOR >= 64
#include <grpc/credentials.h>
#endif

#include "common/base/check.h"

namespace holdfast::tls {
namespace {

grpc_ssl_certificate_config_reload_status FetchConfig(void* certificate,
                                                      grpc_ssl_server_certificate_config** config) {
  *config = static_cast<ReloadableCertificate*>(certificate)->TakeChangedConfig();
  return *config != nullptr ? GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW
                            : GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
}

void AuthorizeClient(void* authorizer, grpc_auth_context* context,
                     const grpc_metadata* /*metadata*/, std::size_t /*count*/,
                     grpc_process_auth_metadata_done_cb done, void* user_data) {
  std::vector<std::string> names;
  for (const char* property : {"x509_common_name", "x509_subject_alternative_name"}) {
    grpc_auth_property_iterator at = grpc_auth_context_find_properties_by_name(context, property);
    while (const grpc_auth_property* found = grpc_auth_property_iterator_next(&at)) {
      names.emplace_back(found->value, found->value_length);
    }
  }
  const std::string denial = (*static_cast<ClientAuthorizer*>(authorizer))(names);
  done(user_data, nullptr, 0, nullptr, 0,
       denial.empty() ? GRPC_STATUS_OK : GRPC_STATUS_PERMISSION_DENIED, denial.c_str());
}

// Only gRPC's C API has credentials that fetch their certificate for each handshake.
grpc_server_credentials* CreateCredentials(ReloadableCertificate& certificate,
                                           const ClientAuthorizer& authorizer) {
  grpc_server_credentials* const credentials = grpc_ssl_server_credentials_create_with_options(
      grpc_ssl_server_credentials_create_options_using_config_fetcher(
          certificate.requires_client_certificate()
              ? GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY
              : GRPC_SSL_DONT_REQUEST_CLIENT_CERTIFICATE,
          FetchConfig, &certificate));
  HF_CHECK(credentials != nullptr, "gRPC accepts a certificate that was validated");
  if (authorizer) {
    grpc_server_credentials_set_auth_metadata_processor(
        credentials,
        {AuthorizeClient, [](void* state) { delete static_cast<ClientAuthorizer*>(state); },
         new ClientAuthorizer(authorizer)});
  }
  return credentials;
}

// Takes over credentials of the C API, and offers them to the C++ API.
#if GRPC_CPP_VERSION_MINOR >= 64
class WrappedCredentials final : public grpc::ServerCredentials {
 public:
  explicit WrappedCredentials(grpc_server_credentials* credentials)
      : ServerCredentials(credentials) {}
};
#else
class WrappedCredentials final : public grpc::ServerCredentials {
 public:
  explicit WrappedCredentials(grpc_server_credentials* credentials) : credentials_(credentials) {}
  ~WrappedCredentials() override { grpc_server_credentials_release(credentials_); }
  WrappedCredentials(const WrappedCredentials&) = delete;
  WrappedCredentials& operator=(const WrappedCredentials&) = delete;

  void SetAuthMetadataProcessor(
      const std::shared_ptr<grpc::AuthMetadataProcessor>& /*processor*/) override {
    HF_CHECK(false, "an authorizer is passed to CreateCredentials instead");
  }

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    return grpc_server_add_http2_port(server, address.c_str(), credentials_);
  }

  grpc_server_credentials* const credentials_;
};
#endif

}  // namespace

ReloadableCertificate::ReloadableCertificate(PemData pems)
    : requires_client_certificate_(!pems.ca.empty()), pems_(std::move(pems)) {}

void ReloadableCertificate::Replace(PemData pems) {
  const std::lock_guard lock(mutex_);
  if (pems_ != pems) {
    pems_ = std::move(pems);
    changed_ = true;
  }
}

grpc_ssl_server_certificate_config* ReloadableCertificate::TakeChangedConfig() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(changed_, false)) {
    return nullptr;
  }
  const grpc_ssl_pem_key_cert_pair pair = {pems_.key.c_str(), pems_.certificate.c_str()};
  // gRPC requires root certificates even if it does not verify clients.
  const std::string& roots = requires_client_certificate_ ? pems_.ca : pems_.certificate;
  return grpc_ssl_server_certificate_config_create(roots.c_str(), &pair, 1);
}

std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(ReloadableCertificate* certificate,
                                                               const ClientAuthorizer& authorizer) {
  return certificate == nullptr
             ? grpc::InsecureServerCredentials()
             : std::make_shared<WrappedCredentials>(CreateCredentials(*certificate, authorizer));
}

}  // namespace holdfast::tls
