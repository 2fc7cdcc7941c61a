// The sources of AWS credentials: the environment, a profile and its process, a container, and an
// EC2 instance.
#include "orders/aws/credentials.h"

#include <algorithm>
#include <utility>

#include <absl/time/time.h>
#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/text.h"
#include "common/base/text_file.h"
#include "common/fetch/fetch.h"
#include "common/json/reader/reader.h"
#include "common/net/listen.h"
#include "orders/aws/command.h"
#include "orders/aws/profile.h"
#include "orders/aws/unsupported.h"

namespace holdfast::aws {
namespace {

using Clock = std::chrono::system_clock;

constexpr std::size_t kDocumentBytesMax = std::size_t{64} << 10U;
constexpr Duration kCommandTimeout = Seconds(60);
constexpr Duration kSearchPauseMin = Seconds(1);
constexpr Duration kSearchPauseMax = Seconds(300);

Error NoCredentialsError(const std::string& message) {
  return UnauthenticatedError("no credentials for AWS: " + message);
}

// Validates `credentials` and sets their expiration. `source` names their origin in errors.
Result<Credentials> ValidateCredentials(Credentials credentials, const std::string& expiration,
                                        const std::string& source) {
  if (credentials.key_id.empty() || credentials.secret.empty()) {
    return NoCredentialsError(source + " lacks the " +
                              (credentials.key_id.empty() ? "access key id" : "secret access key"));
  }
  if (credentials.key_id.find_first_of("\"' ") != std::string::npos) {
    return NoCredentialsError("the access key id of " + source +
                              " contains quotes or spaces: remove them");
  }
  if (!expiration.empty()) {
    absl::Time time;
    if (!absl::ParseTime(absl::RFC3339_full, expiration, &time, nullptr)) {
      return NoCredentialsError(
          fmt::format("the expiration in {} is not a time such as 2030-01-31T12:00:00Z", source));
    }
    credentials.expires = absl::ToChronoTime(time);
    if (*credentials.expires <= Clock::now()) {
      return NoCredentialsError(
          fmt::format("the credentials from {} expired at {}", source, expiration));
    }
  }
  return credentials;
}

// Parses the JSON document that a credential process, a container or an instance returns.
Result<Credentials> ParseDocument(const Result<std::string>& text, const char* token_name,
                                  const std::string& source) {
  if (!text.ok()) {
    return NoCredentialsError(source + ": " + text.error().message);
  }
  const Result<json::Json> json = json::ParseJson(*text);
  const auto* object = json.ok() ? json->As<json::JsonObject>() : nullptr;
  if (object == nullptr) {
    return NoCredentialsError(source + " did not return a JSON object");
  }
  const auto member = [object](const char* name) {
    const json::Json* value = object->Find(name);
    const auto* found = value == nullptr ? nullptr : value->As<std::string>();
    return found == nullptr ? std::string() : *found;
  };
  return ValidateCredentials({member("AccessKeyId"), member("SecretAccessKey"), member(token_name)},
                             member("Expiration"), source);
}

Result<Credentials> LoadFromProfile(Profile&& profile, const std::stop_token& stop) {
  const std::string source = "the profile " + profile.name;
  const bool in_credentials = profile.credentials_section.contains("aws_access_key_id");
  if (const std::string command = profile.GetSetting("credential_process");
      !in_credentials && !command.empty()) {
    return ParseDocument(RunCommand(command, kDocumentBytesMax, kCommandTimeout, stop),
                         "SessionToken", "the credential_process of " + source);
  }
  Profile::Section& keys = in_credentials ? profile.credentials_section : profile.config_section;
  if (!keys.contains("aws_access_key_id")) {
    return NoCredentialsError(
        "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, add keys to " + source +
        ", or pass --credentials instance on EC2, on ECS or with EKS Pod Identity");
  }
  const char* token =
      keys.contains("aws_security_token") ? "aws_security_token" : "aws_session_token";
  return ValidateCredentials(
      {keys["aws_access_key_id"], keys["aws_secret_access_key"], keys[token]}, "", source);
}

Result<std::string> FetchMetadata(const char* method, const std::string& url,
                                  const std::string& field) {
  fetch::Response response =
      fetch::FetchNow({.method = method,
                       .url = url,
                       .fields = std::vector<std::string>(field.empty() ? 0 : 1, field),
                       .timeout = Seconds(2),
                       .max_response_bytes = kDocumentBytesMax,
                       .direct = true});
  if (response.status != 200) {
    return UnavailableError(response.status == 0 ? response.body
                                                 : fmt::format("HTTP {}", response.status));
  }
  return std::move(response.body);
}

Result<Credentials> LoadFromContainer(const std::string& url) {
  const Result<std::string> host = fetch::ParseHost(url, "AWS_CONTAINER_CREDENTIALS_FULL_URI");
  if (!host.ok()) {
    return host.error();
  }
  // Plain HTTP is allowed only to loopback and to the hosts of ECS and EKS. Any other host would
  // get the token unencrypted.
  if (!url.starts_with("https://") && !net::IsLoopback(*host + ":0") && *host != "169.254.170.2" &&
      *host != "169.254.170.23" && *host != "[fd00:ec2::23]") {
    return NoCredentialsError(
        "container credentials must come over https, from loopback, or from ECS or EKS, not from " +
        *host);
  }
  Result<std::string> token = GetEnv({"AWS_CONTAINER_AUTHORIZATION_TOKEN"});
  if (const std::string path = GetEnv({"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"}); !path.empty()) {
    token = ReadTextFile(path, kDocumentBytesMax);
  }
  return ParseDocument(
      token.ok() ? FetchMetadata("GET", url, token->empty() ? "" : "Authorization: " + *token)
                 : token,
      "Token", "the container");
}

// Uses version 2 of the instance metadata service: it gets a session token, then the role's name,
// then the role's keys.
Result<Credentials> LoadFromInstance(const Profile& profile) {
  if (Lower(GetEnv({"AWS_EC2_METADATA_DISABLED"})) == "true") {
    return NoCredentialsError(
        "AWS_EC2_METADATA_DISABLED is set, so the instance metadata service is not used");
  }
  std::string base = GetEnv({"AWS_EC2_METADATA_SERVICE_ENDPOINT"});
  base = base.empty() ? profile.GetSetting("ec2_metadata_service_endpoint") : base;
  if (base.empty()) {
    const bool ipv6 = Lower(GetEnv({"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"})) == "ipv6";
    base = ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
  }
  base.erase(base.find_last_not_of('/') + 1);
  const std::string roles = base + "/latest/meta-data/iam/security-credentials/";
  Result<std::string> response =
      FetchMetadata("PUT", base + "/latest/api/token", "x-aws-ec2-metadata-token-ttl-seconds: 60");
  const std::string session = response.ok() ? "x-aws-ec2-metadata-token: " + *response : "";
  response = response.ok() ? FetchMetadata("GET", roles, session) : response;
  response = response.ok()
                 ? FetchMetadata(
                       "GET", roles + response->substr(0, response->find_first_of("\r\n")), session)
                 : response;
  return ParseDocument(response, "Token", "the instance");
}

}  // namespace

Result<Credentials> FindCredentials(const SearchOptions& search, const std::stop_token& stop) {
  if (const std::string id = GetEnv({"AWS_ACCESS_KEY_ID"});
      !id.empty() && search.profile.empty() && !search.instance) {
    return ValidateCredentials({id, GetEnv({"AWS_SECRET_ACCESS_KEY"}),
                                GetEnv({"AWS_SECURITY_TOKEN", "AWS_SESSION_TOKEN"})},
                               GetEnv({"AWS_CREDENTIAL_EXPIRATION"}), "the environment");
  }
  Result<Profile> profile = ReadProfile(search.profile);
  if (!profile.ok()) {
    return profile.error();
  }
  if (const std::string source = FindUnsupportedSource(search, *profile); !source.empty()) {
    return NoCredentialsError(source);
  }
  if (!search.instance) {
    return LoadFromProfile(std::move(*profile), stop);
  }
  const std::string path = GetEnv({"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"});
  const std::string url =
      path.empty() ? GetEnv({"AWS_CONTAINER_CREDENTIALS_FULL_URI"}) : "http://169.254.170.2" + path;
  return url.empty() ? LoadFromInstance(*profile) : LoadFromContainer(url);
}

CredentialsProvider::CredentialsProvider(SearchOptions search, Credentials first)
    : search_(std::move(search)),
      current_(std::move(first)),
      thread_([this](const std::stop_token& stop) { Run(stop); }) {}

Result<Credentials> CredentialsProvider::Get() const {
  const std::lock_guard lock(mutex_);
  if (current_.expires.has_value() && *current_.expires <= Clock::now()) {
    return NoCredentialsError("the credentials have expired, and no new ones were found");
  }
  return current_;
}

void CredentialsProvider::RequestRefresh() {
  const std::lock_guard lock(mutex_);
  refresh_requested_ = true;
  wake_.notify_one();
}

void CredentialsProvider::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  for (;;) {
    // Refreshes become more frequent as the expiration approaches.
    const Duration half_life =
        current_.expires.has_value() ? (*current_.expires - Clock::now()) / 2 : kSearchPauseMax;
    wake_.wait_for(lock, stop, kSearchPauseMin, [] { return false; });
    wake_.wait_for(lock, stop, std::min(half_life, kSearchPauseMax) - kSearchPauseMin,
                   [this] { return refresh_requested_; });
    if (stop.stop_requested()) {
      return;
    }
    refresh_requested_ = false;
    lock.unlock();
    Result<Credentials> found = FindCredentials(search_, stop);
    lock.lock();
    if (found.ok()) {
      current_ = std::move(*found);
    } else {
      log::Warning("{}", found.error().message);
    }
  }
}

}  // namespace holdfast::aws
