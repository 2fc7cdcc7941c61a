#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/storage/testing/simulated_file_system.h"
#include "service/journal/layout.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::journal {
namespace {

class IncrementalSnapshotTest : public ::testing::Test {
 protected:
  IncrementalSnapshotTest() { EXPECT_TRUE(files_.CreateDirectory("data").ok()); }

  static Id128 NameOf(char letter) { return {static_cast<std::uint8_t>(letter)}; }
  static std::string PathOf(char letter, int copy = 1) {
    return PathIn("data", ExtentStore::FileName(NameOf(letter), copy));
  }

  // Each letter is an extent of three such letters. Returns those that had to be encoded.
  std::string Write(std::uint64_t index, const std::string& letters, int copies = 1) {
    const auto writer = store_.Begin({.index = index}, {true, copies}).value();
    std::string encoded;
    EXPECT_TRUE(writer->Write("<").ok());
    for (const char letter : letters) {
      const auto encode = [&] {
        encoded += letter;
        return std::string(3, letter);
      };
      EXPECT_TRUE(writer->WriteExtent(NameOf(letter), encode).ok());
    }
    EXPECT_TRUE(writer->Write(">").ok() && writer->Finish().ok());
    EXPECT_EQ(writer->header().payload_bytes, 3 * letters.size() + 2);
    return encoded;
  }

  storage::SimulatedFileSystem files_;
  SnapshotStore store_{files_, "data"};
};

TEST_F(IncrementalSnapshotTest, AnExtentIsWrittenOnceAndReadAsPartOfThePayload) {
  EXPECT_EQ(Write(1, "ab"), "ab");
  EXPECT_EQ(Write(2, "bc"), "c");
  EXPECT_EQ(store_.Load(1).value().payload, "<aaabbb>");
  const Snapshot newest = store_.LoadNewest().value();
  EXPECT_EQ(newest.payload, "<bbbccc>");
  EXPECT_EQ(newest.header.extent_bytes, 6U);
}

TEST_F(IncrementalSnapshotTest, OnlyExtentsOfNoKeptSnapshotAreRemoved) {
  Write(1, "ab");
  Write(2, "bc");
  Write(3, "d");
  ASSERT_TRUE(files_.Create("data/extent-notes.hfx").ok());
  ASSERT_TRUE(store_.Retain(2).ok());
  EXPECT_FALSE(files_.Exists(PathOf('a')));
  EXPECT_TRUE(files_.Exists("data/extent-notes.hfx"));
  EXPECT_EQ(store_.Load(2).value().payload, "<bbbccc>");
  EXPECT_EQ(Write(4, "ad"), "a");
}

TEST_F(IncrementalSnapshotTest, AMissingExtentIsDamageAndIsWrittenAgain) {
  Write(1, "a");
  ASSERT_TRUE(files_.Remove(PathOf('a')).ok());
  const Error error = store_.Load(1).error();
  EXPECT_EQ(error.code, ErrorCode::kCorrupt);
  EXPECT_NE(error.message.find(ExtentStore::FileName(NameOf('a'), 1) + " is missing"),
            std::string::npos);
  EXPECT_EQ(Write(2, "a"), "a");
}

TEST_F(IncrementalSnapshotTest, ASnapshotThatARecoveryGaveUpIsNotRepaired) {
  Write(200, "a");
  ASSERT_TRUE(files_.Remove(PathOf('a')).ok());
  Write(150, "a");
  EXPECT_EQ(store_.LoadNewest().value().header.index, 150U);
}

TEST_F(IncrementalSnapshotTest, AReaderWhoseSnapshotWasRemovedFindsNoDamage) {
  Write(1, "a");
  SnapshotReader reader = store_.Open(1).value();
  Write(2, "b");
  ASSERT_TRUE(store_.Retain(1).ok());
  EXPECT_EQ(reader.Next().value(), "<");
  EXPECT_EQ(reader.Next().error().code, ErrorCode::kNotFound);
}

TEST_F(IncrementalSnapshotTest, EveryFlippedBitOfBothFilesIsFound) {
  Write(1, "a");
  for (const std::string& path : {PathOf('a'), PathIn("data", SnapshotName(1))}) {
    const std::uint64_t size = files_.Open(path, true).value()->Size().value();
    for (std::uint64_t offset = 0; offset < size; ++offset) {
      files_.FlipBit(path, offset, offset % 8);
      EXPECT_EQ(store_.Load(1).error().code, ErrorCode::kCorrupt) << path << " " << offset;
      files_.FlipBit(path, offset, offset % 8);
    }
  }
}

TEST_F(IncrementalSnapshotTest, ARenamedExtentIsNotTakenForAnother) {
  Write(1, "a");
  Write(2, "b");
  ASSERT_TRUE(files_.Rename(PathOf('a'), PathOf('b')).ok());
  EXPECT_EQ(store_.Load(2).error().code, ErrorCode::kCorrupt);
}

TEST_F(IncrementalSnapshotTest, ASecondCopyStandsInUntilTheFirstIsRepaired) {
  Write(1, "a", 2);
  files_.FlipBit(PathOf('a'), 20, 0);
  EXPECT_EQ(store_.Load(1).value().payload, "<aaa>");
  EXPECT_EQ(store_.CheckExtentCopies(1).error().code, ErrorCode::kCorrupt);
  std::string encoded;
  for (std::uint64_t index = 2; index <= 5; ++index) {
    encoded += Write(index, "a", 2);
  }
  EXPECT_EQ(encoded, "a");
  EXPECT_TRUE(store_.CheckExtentCopies(1).ok());
  ASSERT_TRUE(files_.Remove(PathOf('a', 2)).ok());
  EXPECT_EQ(store_.Load(1).value().payload, "<aaa>");
}

}  // namespace
}  // namespace holdfast::journal
