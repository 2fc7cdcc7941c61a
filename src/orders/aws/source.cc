// Follows the order of botocore's create_credential_resolver: keys in the environment, a role, web
// identity, single sign-on, the credentials file, a login session, the profile's process, the
// config file, AWS_CREDENTIAL_FILE, the files of boto 2, the container, the instance.
#include "orders/aws/source.h"

#include <functional>
#include <utility>

#include <absl/strings/numbers.h>
#include <fmt/core.h>

#include "orders/aws/command.h"
#include "orders/aws/metadata.h"
#include "orders/aws/profile.h"
#include "orders/aws/web_identity.h"

namespace holdfast::aws {
namespace {

constexpr Duration kCommandTimeout = Seconds(60);
// This is botocore's default.
constexpr int kStsAttempts = 5;

Error UnsupportedSettingError(const Profile& profile, const char* setting) {
  return NoCredentialsError(fmt::format(
      "the profile {0} has {1}, which only the AWS tools support; use another profile with "
      "`credential_process = aws configure export-credentials --profile {0} --format process`",
      profile.name, setting));
}

Source MakeStaticSource(const Credentials& keys, const std::string& expiration) {
  return {keys.source, [keys, expiration](const std::stop_token&) {
            return ValidateCredentials(keys, expiration);
          }};
}

// Returns a setting of web identity. As in botocore, --profile hides the environment. The exception
// is a pod whose own role would otherwise be passed over for the role of its node.
std::string GetWebIdentitySetting(const SearchOptions& search, const Profile& profile,
                                  const char* variable, const char* key) {
  const bool reads_environment =
      search.profile.empty() ||
      (search.instance && profile.GetSetting("web_identity_token_file").empty());
  return reads_environment ? profile.GetEnvOrSetting(variable, key) : profile.GetSetting(key);
}

Result<Source> ChooseWebIdentity(const SearchOptions& search, const Profile& profile,
                                 const std::string& token_file) {
  const std::string role = GetWebIdentitySetting(search, profile, "AWS_ROLE_ARN", "role_arn");
  if (role.empty()) {
    return NoCredentialsError(
        "a web identity token file is set, but no role: set AWS_ROLE_ARN, or role_arn in the "
        "profile " +
        profile.name);
  }
  const Result<Location> sts = FindEndpoint(kSts, profile, search.region, "");
  if (!sts.ok()) {
    Error error = sts.error();
    error.message = "web identity needs the endpoint of STS: " + error.message;
    return error;
  }
  WebIdentity identity{
      token_file, role,
      GetWebIdentitySetting(search, profile, "AWS_ROLE_SESSION_NAME", "role_session_name"), *sts,
      kStsAttempts};
  if (const std::string text = profile.GetEnvOrSetting("AWS_MAX_ATTEMPTS", "max_attempts");
      !text.empty() &&
      (!absl::SimpleAtoi(text, &identity.attempts_max) || identity.attempts_max < 1)) {
    return InvalidArgument(
        "AWS_MAX_ATTEMPTS", "1 or more",
        fmt::format("AWS_MAX_ATTEMPTS or max_attempts is \"{}\", not a positive integer", text));
  }
  return Source{DescribeWebIdentity(role),
                std::bind_front(LoadFromWebIdentity, std::move(identity)), true};
}

Result<Source> ChooseFromProfile(const Profile& profile) {
  const bool in_credentials = profile.credentials_section.contains("aws_access_key_id");
  if (const std::string command = profile.GetSetting("credential_process");
      !in_credentials && !command.empty()) {
    const std::string name = "the credential_process of the profile " + profile.name;
    return Source{name, [command, name](const std::stop_token& stop) {
                    return ParseDocument(
                        RunCommand(command, kDocumentBytesMax, kCommandTimeout, stop),
                        "SessionToken", name);
                  }};
  }
  Profile::Section keys = in_credentials ? profile.credentials_section : profile.config_section;
  if (!keys.contains("aws_access_key_id")) {
    return NoCredentialsError(
        GetEnv({"AWS_WEB_IDENTITY_TOKEN_FILE"}).empty()
            ? "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, add keys to the profile " +
                  profile.name +
                  ", or pass --credentials instance on EC2, on ECS or with EKS Pod Identity"
            : "the profile " + profile.name +
                  " has no keys; to use AWS_WEB_IDENTITY_TOKEN_FILE, do not pass --profile");
  }
  const char* token =
      keys.contains("aws_security_token") ? "aws_security_token" : "aws_session_token";
  return MakeStaticSource({keys["aws_access_key_id"],
                           keys["aws_secret_access_key"],
                           keys[token],
                           {},
                           fmt::format("the profile {} in the {} file", profile.name,
                                       in_credentials ? "credentials" : "config")},
                          "");
}

Result<Source> ChooseMetadataService(const Profile& profile) {
  if (const std::string legacy_file = GetEnv({"AWS_CREDENTIAL_FILE"}).empty()
                                          ? FindBotoConfigWithKeys()
                                          : "AWS_CREDENTIAL_FILE";
      !legacy_file.empty()) {
    return NoCredentialsError(fmt::format(
        "the AWS tools would use the keys in {} before those of the container or the instance, but "
        "that file is not supported; remove it, or move its keys to a profile",
        legacy_file));
  }
  const std::string url = FindContainerUrl();
  return url.empty() ? Source{kInstanceSource, std::bind_front(LoadFromInstance, profile), true}
                     : Source{kContainerSource, std::bind_front(LoadFromContainer, url), true};
}

}  // namespace

Result<Source> ChooseSource(const SearchOptions& search) {
  if (const std::string id = GetEnv({"AWS_ACCESS_KEY_ID"});
      !id.empty() && search.profile.empty() && !search.instance) {
    return MakeStaticSource({id,
                             GetEnv({"AWS_SECRET_ACCESS_KEY"}),
                             GetEnv({"AWS_SECURITY_TOKEN", "AWS_SESSION_TOKEN"}),
                             {},
                             "the environment"},
                            GetEnv({"AWS_CREDENTIAL_EXPIRATION"}));
  }
  const Result<Profile> profile = ReadProfile(search.profile);
  if (!profile.ok()) {
    return profile.error();
  }
  const auto has = [&profile](const char* key) { return !profile->GetSetting(key).empty(); };
  if (has("role_arn") && !has("web_identity_token_file")) {
    return UnsupportedSettingError(*profile, "role_arn without web_identity_token_file");
  }
  if (const std::string token_file = GetWebIdentitySetting(
          search, *profile, "AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file");
      !token_file.empty()) {
    return ChooseWebIdentity(search, *profile, token_file);
  }
  for (const char* key : {"sso_session", "sso_start_url", "sso_account_id", "sso_role_name"}) {
    if (has(key)) {
      return UnsupportedSettingError(*profile, key);
    }
  }
  if (has("login_session") && !profile->credentials_section.contains("aws_access_key_id")) {
    return UnsupportedSettingError(*profile, "login_session");
  }
  return search.instance ? ChooseMetadataService(*profile) : ChooseFromProfile(*profile);
}

}  // namespace holdfast::aws
