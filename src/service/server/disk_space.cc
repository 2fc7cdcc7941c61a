#include "service/server/disk_space.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

namespace holdfast::server {

namespace fs = std::filesystem;

DiskSpace MeasureDisk(const std::string& data_dir, std::uint64_t reserve_bytes) {
  std::error_code error;
  const fs::space_info info = fs::space(data_dir, error);
  if (error) {
    return {};
  }
  const auto size_of = [](const fs::path& file) {
    std::error_code missing;
    const std::uintmax_t size = fs::file_size(file, missing);
    return missing ? 0 : size;
  };
  std::uint64_t state = size_of(fs::path(data_dir) / "etcd/member/snap/db");
  for (fs::directory_iterator at(data_dir, error), end; at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    state += name.starts_with("snapshot-") || name.starts_with("extent-") ? size_of(*at) : 0;
  }
  return {info.available, info.capacity, std::min(reserve_bytes, info.capacity / 2) + 2 * state};
}

bool HasRoom(const DiskSpace& data, const std::string& path, std::uint64_t bytes) {
  std::error_code error;
  const fs::space_info own = fs::space(path, error);
  constexpr std::uint64_t kNoise = std::uint64_t{16} << 20U;
  const auto [less, more] = std::minmax(data.free, own.available);
  const bool is_elsewhere = own.capacity != data.total && more - less > kNoise;
  // A pipe or a terminal takes no space.
  return data.total == 0 || error || fs::is_other(path, error) || is_elsewhere ||
         data.free >= data.reserve + bytes;
}

void DiskForecast::Record(const DiskSpace& space, BootTime now) {
  space_ = space;
  now_ = now;
  if (samples_.empty() || now - samples_.back().first >= Seconds(60)) {
    samples_.emplace_back(now, space.free);
  }
  while (now - samples_.front().first > std::chrono::hours(6)) {
    samples_.pop_front();
  }
}

std::optional<Duration> DiskForecast::TimeLeft() const {
  constexpr Duration kLongest = std::chrono::hours(24 * 3650);
  if (samples_.empty() || samples_.front().second <= space_.free) {
    return std::nullopt;
  }
  const auto& [then, free_then] = samples_.front();
  const auto left = (now_ - then) * (static_cast<double>(space_.free) /
                                     static_cast<double>(free_then - space_.free));
  return left < kLongest ? std::chrono::duration_cast<Duration>(left) : kLongest;
}

bool DiskForecast::IsLow() const {
  // A new server and a burst of work both use space quickly for a while.
  const bool is_trend = !samples_.empty() &&
                        now_ - samples_.front().first >= std::chrono::hours(1) &&
                        space_.free < space_.total / 5 * 2;
  return space_.free < space_.reserve / 2 * 3 ||
         (is_trend && TimeLeft().value_or(Duration::max()) < std::chrono::hours(24));
}

}  // namespace holdfast::server
