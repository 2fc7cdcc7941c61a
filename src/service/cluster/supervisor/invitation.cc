#include "service/cluster/supervisor/invitation.h"

#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/file_descriptor.h"
#include "common/base/status_macros.h"
#include "common/tls/certificates.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {
namespace {

Path InvitationPath(const server::Config& config) {
  return Path(config.data_dir) / "invitation.pem";
}

// Root may be writing into a folder of the service's user. The file is therefore created
// exclusively and changed through its descriptor, which follows no link that is planted there.
Status CreateReadableFile(const Path& path, const std::string& text) {
  constexpr mode_t kMode = 0644;
  unlink(path.c_str());
  const FileDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kMode));
  if (!file.ok() || fchmod(file.get(), kMode) != 0 ||
      write(file.get(), text.data(), text.size()) != std::ssize(text) || fsync(file.get()) != 0) {
    return ErrnoError("write " + path.string());
  }
  return {};
}

}  // namespace

Result<std::string> ParseInvitation(const std::string& text, WallTime now) {
  const std::vector<std::string> certificates = tls::SplitCertificates(text);
  if (certificates.size() != 1) {
    return InvalidArgument("", "", "an invitation must be exactly one certificate");
  }
  HF_ASSIGN_OR_RETURN(const tls::Validity validity, tls::ValidityOf(certificates.front()));
  if (now < validity.from || validity.until < now) {
    return InvalidArgument("", "", "the invitation has expired, or one of the clocks is wrong");
  }
  if (validity.until > now + kInvitationLifeMax) {
    return InvalidArgument("", "", "an invitation must expire within seven days");
  }
  return certificates.front();
}

Status OfferInvitation(const server::Config& config, const std::string& authority_pem) {
  HF_ASSIGN_OR_RETURN(const std::string certificate, ParseInvitation(authority_pem, WallNow()));
  // A data directory that root created would be of no use to the service.
  HF_ASSIGN_OR_RETURN(const bool has_directory, IsPresent(config.data_dir));
  if (!has_directory) {
    return NotFoundError(config.data_dir + " does not exist; use a machine on which Holdfast runs");
  }
  const Path path = InvitationPath(config);
  const Path temporary = path.string() + ".new";
  HF_RETURN_IF_ERROR(CreateReadableFile(temporary, certificate));
  return Move(temporary, path);
}

std::string ReadInvitation(const server::Config& config) {
  const Result<std::string> valid = ParseInvitation(ReadOrEmpty(InvitationPath(config)), WallNow());
  return valid.ok() ? *valid : "";
}

Status RemoveInvitation(const server::Config& config) {
  return RemoveFile(InvitationPath(config));
}

}  // namespace holdfast::cluster
