#include "service/engine/time_zones.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>
#include <system_error>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"

namespace holdfast::engine {
namespace {

constexpr const char* kSourceFile = "/tzdata.zi";

struct ZoneFile {
  std::optional<absl::TimeZone> zone;  // From the last version that could be loaded.
  std::optional<std::filesystem::file_time_type> changed_at;
  std::size_t loads = 0;
};

// Every part of a zone's name begins with a capital. That excludes paths outside of the database,
// and its entries such as `localtime`, which differ between machines.
bool IsZoneName(const std::string& name) {
  const std::vector<std::string> parts = absl::StrSplit(name, '/');
  return std::all_of(parts.begin(), parts.end(), [](const std::string& part) {
    return !part.empty() && absl::ascii_isupper(static_cast<unsigned char>(part.front()));
  });
}

std::string ZoneFolder() {
  const char* folder = std::getenv("TZDIR");  // NOLINT(concurrency-mt-unsafe)
  return folder != nullptr && *folder == '/' ? folder : "/usr/share/zoneinfo";
}

// Debian 13 and later have no files for former names, which Node.js and browsers still report. The
// database's source, tzdata.zi, lists each of them in a line "L TARGET NAME".
class ZoneLinks {
 public:
  // Returns the zone that `name` is a link to, or else `name`.
  std::string Resolve(const std::string& folder, const std::string& name) {
    Refresh(folder + kSourceFile);
    const auto found = targets_.find(name);
    return found == targets_.end() ? name : found->second;
  }

 private:
  void Refresh(const std::string& path) {
    std::error_code error;
    const auto changed_at = std::filesystem::last_write_time(path, error);
    if (changed_at == changed_at_) {
      return;
    }
    std::ifstream source(path);
    for (std::string line; std::getline(source, line);) {
      if (!line.starts_with("L ")) {
        continue;
      }
      if (const std::vector<std::string> words = absl::StrSplit(line, ' '); words.size() == 3) {
        targets_[words[2]] = words[1];
      }
    }
    if (source.eof()) {
      changed_at_ = changed_at;
    }
  }

  std::map<std::string, std::string> targets_;
  std::optional<std::filesystem::file_time_type> changed_at_;
};

}  // namespace

Result<absl::TimeZone> LoadTimeZone(const std::string& name) {
  if (name == "UTC") {
    return absl::UTCTimeZone();
  }
  static std::mutex mutex;
  static std::map<std::string, ZoneFile> files;
  static ZoneLinks links;
  const std::lock_guard lock(mutex);
  const std::string folder = ZoneFolder();
  std::error_code error;
  const bool has_file = IsZoneName(name) && std::filesystem::exists(folder + "/" + name, error);
  const std::string file_name = has_file ? name : links.Resolve(folder, name);
  const std::filesystem::path file = folder + "/" + file_name;
  // Abseil remembers every name for ever, also one that it could not load. It therefore gets only
  // those of files that can be read now, and another slash for each version of a file.
  if (IsZoneName(name) && std::filesystem::is_regular_file(file, error)) {
    ZoneFile& known = files[name];
    const auto changed_at = std::filesystem::last_write_time(file, error);
    if (known.changed_at != changed_at && std::ifstream(file).is_open()) {
      known.changed_at = changed_at;
      if (absl::TimeZone zone;
          absl::LoadTimeZone(folder + std::string(++known.loads, '/') + file_name, &zone)) {
        known.zone = zone;
      }
    }
  }
  if (const auto found = files.find(name); found != files.end() && found->second.zone) {
    return *found->second.zone;
  }
  const bool has_database = std::filesystem::exists(folder + "/UTC", error);
  return InvalidArgument("time_zone", "an IANA name such as Europe/London",
                         has_database ? "the server knows no time zone " + name
                                      : "the server has no time zones: install tzdata there");
}

std::string ReadTimeZonesVersion() {
  constexpr std::string_view kPrefix = "# version ";
  std::ifstream source(ZoneFolder() + kSourceFile);
  std::string line;
  std::getline(source, line);
  return line.starts_with(kPrefix) ? line.substr(kPrefix.size()) : "";
}

}  // namespace holdfast::engine
