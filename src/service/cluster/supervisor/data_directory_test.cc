// Tests the steps on a machine's data directory that a crash can interrupt.
#include "service/cluster/supervisor/data_directory.h"

#include <gtest/gtest.h>

#include "common/process/local_server.h"

namespace holdfast::cluster {
namespace {

TEST(DataDirectory, ARepeatedResetKeepsTheFilesOfTheNode) {
  const auto scratch = bench::ScratchDirectory::Create(testing::TempDir());
  const Path data = scratch.value().path();
  for (const char* name : {"before-replace/snapshot-1", "before-replace.partial/log-id",
                           "snapshot-2", "etcd/member/snap/db"}) {
    ASSERT_TRUE(WritePrivateFile(data / name, "bytes").ok());
  }
  ASSERT_TRUE(DataDirectory(data).Reset().ok());
  ASSERT_TRUE(DataDirectory(data).Reset().ok());
  std::set<Path> left;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(data)) {
    left.insert(entry.path().lexically_relative(data));
  }
  EXPECT_EQ(left, (std::set<Path>{"before-replace", "before-replace/log-id",
                                  "before-replace/snapshot-2"}));
}

}  // namespace
}  // namespace holdfast::cluster
