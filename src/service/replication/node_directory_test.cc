// Which snapshot a node starts from.
#include "service/replication/node_directory.h"

#include <gtest/gtest.h>

#include "common/storage/testing/simulated_file_system.h"
#include "service/journal/layout.h"

namespace holdfast::engine {
namespace {

class NodeDirectoryTest : public testing::Test {
 protected:
  NodeDirectoryTest() { EXPECT_TRUE(directory_->Save({.index = 1}, machine_.Capture()).ok()); }

  storage::SimulatedFileSystem files_;
  std::unique_ptr<NodeDirectory> directory_ = NodeDirectory::Open(files_, "data").value();
  core::Machine machine_;
};

TEST_F(NodeDirectoryTest, ADamagedSnapshotIsSkipped) {
  ASSERT_TRUE(directory_->Save({.index = 2}, machine_.Capture()).ok());
  const auto file = files_.Open(journal::PathIn("data", journal::SnapshotName(2)), false).value();
  ASSERT_TRUE(file->WriteAt(file->Size().value() - 8, "damaged!").ok());
  EXPECT_EQ(directory_->Load().value().header.index, 1U);
}

TEST_F(NodeDirectoryTest, AnIntactSnapshotThatCannotBeDecodedIsAnError) {
  ASSERT_TRUE(directory_
                  ->Save({.index = 2}, {1,
                                        [](core::Saver& saver) {
                                          saver(1U);
                                          saver.Flush();
                                        }})
                  .ok());
  EXPECT_EQ(directory_->Load().error().message, "cannot decode the snapshot");
}

}  // namespace
}  // namespace holdfast::engine
