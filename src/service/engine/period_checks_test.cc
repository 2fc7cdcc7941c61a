// Tests the periods that the leader chooses, and its time zones. tests/model/cron_year_test.cc
// compares a whole year with a crontab.
#include "service/engine/period_checks.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <tuple>

#include <gtest/gtest.h>

namespace holdfast::engine {
namespace {

using core::Calendar;

constexpr Duration kPeriodTestHour = Seconds(3600);

WallTime ParseTestTime(const std::string& text) {
  absl::Time time;
  EXPECT_TRUE(absl::ParseTime(absl::RFC3339_sec, text, &time, nullptr)) << text;
  return WallTime(Seconds(absl::ToUnixSeconds(time)));
}

// Returns the command as the log gets it, and the time that its caller has left.
std::pair<core::CheckRun, Duration> ResolveAt(const std::string& time, core::CallPeriod call,
                                              Duration period = {}) {
  core::Batch batch;
  batch.commands.push_back(
      {"p", "default",
       core::CheckRun{"job", "", {}, period, ParseTestTime(time), std::move(call)}});
  PeriodChecks checks(LoadTimeZone);
  checks.Resolve(batch);
  std::vector<core::Outcome> outcomes;
  outcomes.emplace_back(core::RunDue{});
  checks.AddTimeLeft(outcomes);
  return {std::get<core::CheckRun>(batch.commands[0].body),
          std::get<core::RunDue>(outcomes[0]).time_left.value()};
}

TEST(PeriodChecks, ACalendarPeriodBecomesAKeyThatOutlastsTheNextPeriod) {
  const std::tuple<const char*, Calendar, const char*, const char*, int> cases[] = {
      {"2031-03-29T23:59:29Z", Calendar::kDay, "Europe/London", "2031-03-29", 47},
      {"2031-03-29T23:59:30Z", Calendar::kDay, "Europe/London", "2031-03-30", 47},
      {"2031-03-30T23:00:00Z", Calendar::kDay, "Europe/London", "2031-03-31", 48},
      {"2031-10-26T23:30:00Z", Calendar::kDay, "Europe/London", "2031-10-26", 49},
      {"2031-01-01T10:00:00Z", Calendar::kDay, "Pacific/Kiritimati", "2031-01-02", 48},
      {"2027-01-03T12:00:00Z", Calendar::kWeek, "UTC", "2026-W53", 14 * 24},
      {"2030-12-30T00:00:00Z", Calendar::kWeek, "UTC", "2031-W01", 14 * 24},
      {"2032-01-31T18:30:00Z", Calendar::kMonth, "Asia/Kolkata", "2032-02", 60 * 24}};
  for (const auto& [time, calendar, zone, key, hours] : cases) {
    const core::CheckRun check = ResolveAt(time, {{}, calendar, zone}).first;
    EXPECT_EQ(check.key, key) << time;
    EXPECT_EQ(check.remember, hours * kPeriodTestHour) << time;
    EXPECT_EQ(check.AddedFieldsLevel(), 0U);
  }
}

TEST(PeriodChecks, ACallKeepsItsPeriodUntilShortlyBeforeItsRecordCouldExpire) {
  const auto [check, left] = ResolveAt("2031-05-01T13:10:00Z", {Seconds(1200)}, kPeriodTestHour);
  EXPECT_EQ(check.stamp, ParseTestTime("2031-05-01T12:50:00Z"));
  EXPECT_EQ(left, Seconds(50 * 60 - 30 - 6 * 60));
  EXPECT_EQ(ResolveAt("2031-05-01T13:53:30Z", {Seconds(3810)}, kPeriodTestHour).second, Duration{});
}

TEST(TimeZones, OnlyNamesOfTheDatabaseAreAccepted) {
  EXPECT_TRUE(LoadTimeZone("America/Argentina/Buenos_Aires").ok());
  for (const char* name : {"", "Europe", "Europe/Lndon", "europe/london", "localtime", "/dev/zero",
                           "Europe/../Europe/London", "Europe//London", "libc:localtime"}) {
    EXPECT_EQ(LoadTimeZone(name).error().field, "time_zone") << name;
  }
}

// NOLINTBEGIN(concurrency-mt-unsafe): the test has one thread.
TEST(TimeZones, AnUpdateOfTheDatabaseNeedsNoRestart) {
  namespace fs = std::filesystem;
  std::string folder = testing::TempDir() + "zonesXXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  const char* setting = std::getenv("TZDIR");
  const fs::path database = setting != nullptr ? setting : "/usr/share/zoneinfo";
  setenv("TZDIR", folder.c_str(), 1);
  EXPECT_NE(LoadTimeZone("Office").error().message.find("install tzdata"), std::string::npos);
  const auto offset = [] {
    return LoadTimeZone("Office")->At(absl::FromUnixSeconds(1 << 30)).offset;
  };
  std::ofstream(folder + "/Office") << "damaged";
  fs::last_write_time(folder + "/Office", fs::file_time_type::clock::now() - 2 * kPeriodTestHour);
  EXPECT_FALSE(LoadTimeZone("Office").ok());
  fs::copy_file(database / "Asia/Tokyo", folder + "/Office", fs::copy_options::overwrite_existing);
  EXPECT_EQ(offset(), 9 * 3600);
  fs::copy_file(database / "Asia/Dubai", folder + "/Office", fs::copy_options::overwrite_existing);
  fs::last_write_time(folder + "/Office", fs::file_time_type::clock::now() - kPeriodTestHour);
  EXPECT_EQ(offset(), 4 * 3600);
  fs::remove_all(folder);
  EXPECT_EQ(offset(), 4 * 3600);
  setenv("TZDIR", database.c_str(), 1);
}

TEST(TimeZones, AFormerNameNeedsNoFileOfItsOwn) {
  namespace fs = std::filesystem;
  std::string folder = testing::TempDir() + "zonesXXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  const char* setting = std::getenv("TZDIR");
  const fs::path database = setting != nullptr ? setting : "/usr/share/zoneinfo";
  setenv("TZDIR", folder.c_str(), 1);
  EXPECT_EQ(ReadTimeZonesVersion(), "");
  fs::create_directory(folder + "/Asia");
  fs::copy_file(database / "Asia/Kolkata", folder + "/Asia/Kolkata");
  fs::copy_file(database / "tzdata.zi", folder + "/tzdata.zi");
  const Result<absl::TimeZone> zone = LoadTimeZone("Asia/Calcutta");
  ASSERT_TRUE(zone.ok()) << zone.error().message;
  EXPECT_EQ(zone->At(absl::FromUnixSeconds(1 << 30)).offset, 5 * 3600 + 1800);
  EXPECT_FALSE(LoadTimeZone("Asia/Saigon").ok());  // Its target is missing too.
  std::ofstream(folder + "/tzdata.zi") << "# version 2031c\nL Asia/Kolkata Asia/Bombay\n";
  fs::last_write_time(folder + "/tzdata.zi", fs::file_time_type::clock::now() - kPeriodTestHour);
  EXPECT_EQ(ReadTimeZonesVersion(), "2031c");
  EXPECT_TRUE(LoadTimeZone("Asia/Bombay").ok());
  fs::remove_all(folder);
  setenv("TZDIR", database.c_str(), 1);
}
// NOLINTEND(concurrency-mt-unsafe)

}  // namespace
}  // namespace holdfast::engine
