// Runs Jobs of the Helm chart against three machines. Any answer or permit can be late, Jobs fail,
// and volumes are wiped.
#include "service/cluster/marker.h"

#include <array>
#include <random>

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/cluster/startup.h"

namespace holdfast::cluster {
namespace {

class Release {
 public:
  Release(std::uint32_t seed, bool wipes) : random_(seed), wipes_(wipes) {
    for (std::size_t i = 0; i < reports_.size(); ++i) {
      Wipe(i);
    }
  }

  // Returns the number of clusters that were founded.
  int Run() {
    for (int i = 0; i < 400; ++i) {
      const auto choice = random_() % 20;
      if (choice < 14) {
        Advance(jobs_.at(choice % jobs_.size()));
      } else if (choice == 14) {
        jobs_.at(random_() % jobs_.size()) = {};
      } else if (choice < 18 && !permits_.empty()) {
        Deliver(permits_[random_() % permits_.size()]);
      } else if (choice == 19 && wipes_) {
        Wipe(random_() % reports_.size());
      }
    }
    return clusters_;
  }

  const std::optional<std::string>& marker() const { return marker_; }

 private:
  struct Job {
    bool has_read = false;
    std::optional<std::string> marker;
    Observation seen;
  };

  void Wipe(std::size_t index) {
    Report& report = reports_.at(index) = {};
    report.membership = {machines_[index].name, Phase::kEmpty, {}, 0, machines_};
    report.instance = machines_[index].name;
    report.configured = machines_;
    report.is_empty = true;
    report.volume = std::to_string(++volumes_);
  }

  Contact Ask(std::size_t index) const { return {machines_[index], reports_.at(index), {}, {}}; }

  void Advance(Job& job) {
    if (!std::exchange(job.has_read, true)) {
      job.marker = marker_;
      return;
    }
    if (job.seen.contacts.size() < machines_.size()) {
      job.seen.contacts.push_back(Ask(job.seen.contacts.size()));
      return;
    }
    const MarkerStep step = PlanMarker(job.marker, false, machines_, job.seen);
    if (step.kind == MarkerStep::Kind::kStore && marker_ == job.marker) {
      marker_ = step.volumes;
    } else if (step.kind == MarkerStep::Kind::kGrantPermit) {
      permits_.push_back(step.volumes);
    }
    job = {};
  }

  void Deliver(const std::string& volumes) {
    LocalFacts local;
    local.self = machines_[0];
    local.instance = reports_[0].instance;
    local.membership = reports_[0].membership;
    local.has_permit = true;
    local.permit_volumes = volumes;
    const StartupPlan plan = PlanStartup(local, {{Ask(0), Ask(1), Ask(2)}, std::nullopt});
    if (plan.step == StartupPlan::Step::kRecord) {
      ++clusters_;
      reports_[0].membership = plan.record;
      reports_[0].is_empty = false;
    }
  }

  std::mt19937 random_;
  const bool wipes_;
  const Machines machines_ = *ParseMachines("a,b,c", "nodes");
  std::array<Report, 3> reports_;
  std::array<Job, 2> jobs_;
  std::optional<std::string> marker_;
  std::vector<std::string> permits_;
  int volumes_ = 0;
  int clusters_ = 0;
};

constexpr std::uint32_t kReleases = 500;

int MostClusters() {
  int most = 0;
  for (std::uint32_t seed = 1; seed <= kReleases; ++seed) {
    most = std::max(most, Release(seed, true).Run());
  }
  return most;
}

TEST(Marker, AllJobsTogetherFoundOneCluster) {
  EXPECT_EQ(MostClusters(), 1);
}

TEST(Marker, FailedJobsAreRetriedUntilTheClusterIsRecorded) {
  for (std::uint32_t seed = 1; seed <= kReleases; ++seed) {
    Release release(seed, false);
    ASSERT_EQ(release.Run(), 1) << seed;
    ASSERT_EQ(release.marker(), std::string()) << seed;
  }
}

TEST(Marker, SecretsOfTheOldChartCountAsFoundedWithoutAnyPod) {
  const MarkerStep step = PlanMarker(std::nullopt, true, *ParseMachines("a", "nodes"), {});
  EXPECT_EQ(step.kind, MarkerStep::Kind::kStore);
  EXPECT_EQ(step.volumes, "");
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(Marker, EachPlantedBugFoundsASecondCluster) {
  for (const Bug bug : {Bug::kMarkerIgnoresVolumes, Bug::kPermitIgnoresVolumes}) {
    const PlantBug planted(bug);
    EXPECT_GT(MostClusters(), 1);
  }
}
#endif

}  // namespace
}  // namespace holdfast::cluster
