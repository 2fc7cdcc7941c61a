// Checks the unsupported sources of credentials in the order in which botocore would try them.
#include "orders/aws/unsupported.h"

#include <fmt/core.h>

namespace holdfast::aws {

// The order of botocore's create_credential_resolver is: keys in the environment, a role, web
// identity, single sign-on, the profile's keys and process, AWS_CREDENTIAL_FILE, the files of
// boto 2, the container, the instance.
std::string FindUnsupportedSource(const SearchOptions& search, const Profile& profile) {
  for (const char* setting : {"web_identity_token_file", "role_arn", "sso_session", "sso_start_url",
                              "sso_account_id", "sso_role_name"}) {
    if (!profile.GetSetting(setting).empty()) {
      return fmt::format(
          "the profile {0} has {1}, which only the AWS tools support; use another profile with "
          "`credential_process = aws configure export-credentials --profile {0} --format process`",
          profile.name, setting);
    }
  }
  // With --profile the user has chosen that profile's keys, and botocore ignores the variable too.
  // That never extends to the keys of the machine.
  if (!GetEnv({"AWS_WEB_IDENTITY_TOKEN_FILE"}).empty() &&
      (search.profile.empty() || search.instance)) {
    return "AWS_WEB_IDENTITY_TOKEN_FILE is set, but web identity is not supported, and other keys "
           "would sign as another identity; unset it, or use --profile (without --credentials "
           "instance) to name a profile with `credential_process = aws configure "
           "export-credentials --format process`";
  }
  if (!search.instance) {
    return {};
  }
  const std::string legacy_file =
      GetEnv({"AWS_CREDENTIAL_FILE"}).empty() ? FindBotoConfigWithKeys() : "AWS_CREDENTIAL_FILE";
  return legacy_file.empty()
             ? ""
             : fmt::format(
                   "the AWS tools would use the keys in {} before those of the container or the "
                   "instance, but that file is not supported; remove it, or move its keys to a "
                   "profile",
                   legacy_file);
}

}  // namespace holdfast::aws
