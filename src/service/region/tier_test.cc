// Tests the stored form of the global tier's records, their decoding, and the guards of
// transactions.
#include "service/region/tier.h"

#include "absl/strings/escaping.h"
#include "service/region/testing/fake_region.h"
#include "service/replication/etcd_layout.h"

namespace holdfast::region {
namespace {

class TierTest : public TierFixture {
 protected:
  void Put(const std::string& key, std::string value) {
    etcd_.Run({{}, {etcd::Put{prefix() + key, std::move(value)}}, {}});
  }
  // Returns kInternal if the tier decodes.
  ErrorCode DecodeError() {
    const auto tier = TierSnapshot::Decode(prefix(), etcd_.Run(ReadOnlyTxn(prefix(), "a")));
    return tier.ok() ? ErrorCode::kInternal : tier.error().code;
  }
  template <typename... Fields>
  static std::string EncodeFields(const Fields&... fields) {
    ByteWriter bytes;
    ArchiveWriter writer(bytes);
    writer(fields...);
    return etcd::Seal(bytes.Take());
  }
};

TEST_F(TierTest, RecordsKeepTheirStoredBytes) {
  const auto hex = [](const auto& record) {
    return absl::BytesToHexString(etcd::EncodeRecord(record));
  };
  const core::Region region{"a", 2, {3}, true, 4, 5, {"p"}, {"c"}};
  const core::Domain domain{"eu", 2, 3, "a", 4, true, false, "b", true, {}};
  EXPECT_EQ(hex(MetaRecord{1, {2}, 3, 4, Duration(5), 6, true}),
            "010200000000000000000000000000000003040a0601b55cfaab");
  EXPECT_EQ(hex(RegionRecord{region, 6, 7, 8, false, true}),
            "01610203000000000000000000000000000000010405010170010163060710000100003ae2d572");
  EXPECT_EQ(hex(DomainRecord{domain, {{"eu", 2, "PROMOTION", "b", "a", {}}}}),
            "026575020301610401000162010001026575020950524f4d4f54494f4e016201610015294cda");
  EXPECT_EQ(hex(AliasRecord{{{"x", "eu.x", Duration(1), Duration(2)}}}),
            "0101780465752e780204c0bf8b6e");
}

TEST_F(TierTest, ARegionRecordOfTheLastReleaseHasNoPromise) {
  etcd::KeyValue pair;
  pair.key = prefix() + "/region/a";
  pair.value = EncodeFields(Read().FindRegion("a")->region, std::uint64_t{6}, std::uint64_t{7},
                            etcd::Revision{8}, /*removed=*/false, /*aliases_recorded=*/true);
  pair.mod_revision = 1;
  TierSnapshot tier;
  ASSERT_TRUE(tier.Apply(prefix(), pair).ok());
  ASSERT_NE(tier.FindRegion("a"), nullptr);
  EXPECT_TRUE(tier.FindRegion("a")->aliases_recorded);
  EXPECT_EQ(tier.FindRegion("a")->longest_promise, core::BlockTimes{});
}

TEST_F(TierTest, WrittenRecordsAreReadBackAndAliasesOnlyByTheirRegion) {
  const AliasRecord aliases{{{"old", "eu.x"}}};
  Write([&](TierTxn& txn) { txn.RecordAliases(aliases); });
  const TierSnapshot tier = Read();
  EXPECT_EQ(tier.position(), TierPosition(1, etcd_.revision()));
  EXPECT_EQ(tier.FindRegion("b")->region.ceiling, kCeilingOfB);
  EXPECT_EQ(tier.FindDomain("us")->owner, "b");
  EXPECT_EQ(tier.FindDomain("asia"), nullptr);
  EXPECT_TRUE(tier.FindRegion("a")->aliases_recorded);
  EXPECT_EQ(tier.aliases.record.entries, aliases.entries);
  EXPECT_EQ(TierSnapshot::Decode(prefix(), etcd_.Run(ReadOnlyTxn(prefix(), "b")))->aliases.revision,
            0);
}

TEST_F(TierTest, RecordsOfOlderAndNewerReleasesDecode) {
  const TierSnapshot before = Read();
  const RegionRecord& b = *before.FindRegion("b");
  Put("/region/b",
      EncodeFields(b.region, b.leader_epoch, b.renewal_number, b.logged_revision, b.removed));
  Put("/domain/us", EncodeFields(*before.FindDomain("us")));
  Put("/regions", EncodeFields(before.meta.record, std::string("a field of a newer release")));
  EXPECT_TRUE(Read().ToTopology().HasSameContent(before.ToTopology()));
}

TEST_F(TierTest, DamagedOrTruncatedValueOfAnyKindIsCorrupt) {
  Write([](TierTxn& txn) { txn.RecordAliases({{{"old", "eu.x"}}}); });
  for (const std::string key : {"/regions", "/region/b", "/domain/us", "/aliases/a"}) {
    const std::string good = etcd_.pairs().at(prefix() + key).value;
    std::string flipped = good;
    flipped[0] = static_cast<char>(flipped[0] ^ 1);
    for (const std::string& bad : {flipped, std::string(), etcd::Seal(good.substr(0, 3))}) {
      Put(key, bad);
      EXPECT_EQ(DecodeError(), ErrorCode::kCorrupt) << key << " " << bad.size();
    }
    Put(key, good);
    EXPECT_EQ(DecodeError(), ErrorCode::kInternal) << key;
  }
}

TEST_F(TierTest, ValueOutOfRangeIsCorruptAndAnUnknownFormatIsUnsupported) {
  const etcd::FakeEtcd intact = etcd_;
  const auto error_after = [&](const std::function<void(TierTxn&)>& edit) {
    etcd_ = intact;
    Write(edit);
    return DecodeError();
  };
  EXPECT_EQ(error_after([](TierTxn& txn) { txn.EditMeta().validity = Seconds(1); }),
            ErrorCode::kCorrupt);
  EXPECT_EQ(error_after([](TierTxn& txn) { txn.EditDomain("us").epoch = 0; }), ErrorCode::kCorrupt);
  EXPECT_EQ(error_after([](TierTxn& txn) { txn.EditDomain("us").namespaces[0].name = "eu.y"; }),
            ErrorCode::kCorrupt);
  EXPECT_EQ(error_after([](TierTxn& txn) { txn.EditMeta().format = 2; }), ErrorCode::kUnsupported);
}

TEST_F(TierTest, ApplyIgnoresUnknownKeysAndOlderRevisions) {
  const etcd::KeyValue older = etcd_.pairs().at(prefix() + "/domain/us");
  Write([](TierTxn& txn) { txn.EditDomain("us").frozen = true; });
  TierSnapshot tier = Read();
  EXPECT_TRUE(tier.Apply(prefix(), older).ok());
  EXPECT_TRUE(tier.Apply(prefix(), {prefix() + "/log/1", "not a record", 99, 99}).ok());
  EXPECT_TRUE(tier.FindDomain("us")->frozen);
  EXPECT_EQ(tier.FindDomain("us")->version, 2U);
}

TEST_F(TierTest, TransactionFailsOnlyIfARecordThatItUsesHasChanged) {
  const auto succeeds_after = [&](const std::function<void(TierTxn&)>& other_write) {
    const TierSnapshot base = Read();
    TierTxn txn(base, "a", {});
    txn.EditDomain("us");
    txn.RequireUnchanged("b");
    Write(other_write);
    const etcd::TxnResult result = etcd_.Run(txn.Build(prefix()));
    EXPECT_EQ(TierSnapshot::Decode(prefix(), result)->domains.size(), 2U);
    return result.succeeded;
  };
  EXPECT_TRUE(succeeds_after([](TierTxn& txn) { txn.EditDomain("eu"); }));
  EXPECT_FALSE(succeeds_after([](TierTxn& txn) { txn.EditDomain("us"); }));
  EXPECT_FALSE(succeeds_after([](TierTxn& txn) { txn.EditRegion("b"); }));
  EXPECT_FALSE(succeeds_after([](TierTxn& txn) { txn.EditMeta(); }));
}

TEST_F(TierTest, HistoryKeepsTheLatestMoves) {
  for (int move = 0; move < 10; ++move) {
    Write([](TierTxn& txn) {
      ++txn.EditDomain("us").epoch;
      txn.RecordMove("us", core::move_cause::kPromotion, "a");
    });
  }
  const std::vector<core::DomainMove> moves = Read().RecentMoves();
  ASSERT_EQ(moves.size(), DomainRecord::kMovesMax);
  EXPECT_EQ(moves.front().epoch, 4U);
  EXPECT_EQ(moves.back().epoch, 11U);
}

TEST_F(TierTest, NewRegionIsKnownWhenAllEarlierOnesHaveSeenItOrAreRemoved) {
  Write([](TierTxn& txn) {
    txn.EditRegion("c").region.number = 3;
    txn.EditRegion("a").region.highest_region_seen = 3;
  });
  EXPECT_TRUE(Read().IsKnownToAllRegions("b"));
  EXPECT_FALSE(Read().IsKnownToAllRegions("c"));
  Write([](TierTxn& txn) { txn.EditRegion("b").removed = true; });
  EXPECT_TRUE(Read().IsKnownToAllRegions("c"));
  EXPECT_EQ(Read().ToTopology().FindRegion("b"), nullptr);
}

}  // namespace
}  // namespace holdfast::region
