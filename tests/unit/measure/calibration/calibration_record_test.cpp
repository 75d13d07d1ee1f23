// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/calibration_record.hpp"

#include "bench/measure/calibration/calibration_fit.hpp"
#include "bench/measure/session/calibration_session.hpp"
#include "tests/support/paths.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <fstream>
#include <set>
#include <string>

namespace mergewise {
namespace {

using nlohmann::json;
using ::testing::HasSubstr;
using ::testing::Not;

CalibrationRecord sample() {
  MeasuredVariant measured{CostVariant::kBackToBack, {}};
  for (Bytes bytes = 4; bytes <= 1 << 20; bytes *= 2) {
    const double ns = (bytes > 8192 ? 5e5 : 1e5) + static_cast<double>(bytes);
    measured.points.push_back({bytes, ns, 0.98 * ns, 1.02 * ns, 7});
  }
  CalibrationRecord record;
  record.name = "small";
  record.ranks = 4;
  record.communicator = "Gloo";
  record.calibrations = {describe_calibration(Collective::kAllReduce, measured, 4, 5).first};
  record.copies = describe_local("copy", measured).first;
  record.link_gbps = 5;
  record.notes = {"all_reduce: a note"};
  return record;
}

TEST(CalibrationRecord, HasTheKeysOfItsDocumentation) {
  std::ifstream file(test::source_path("docs/schema/calibration.schema.json"));
  const json keys = json::parse(file)["properties"];
  const json document = to_json(sample());
  for (const auto& item : document.items()) {
    EXPECT_TRUE(keys.contains(item.key())) << item.key();
  }
  EXPECT_EQ(keys.size(), document.size());
  EXPECT_EQ(document["schema"], kCalibrationSchema);
  EXPECT_EQ(keys["schema"]["const"], kCalibrationSchema);
}

TEST(CalibrationRecord, SaysNullForWhatThereIsNot) {
  CalibrationRecord record;
  const json document = to_json(record);
  for (const char* key : {"link", "link_gbps", "load", "layers", "copies", "profile"}) {
    EXPECT_EQ(document[key], nullptr) << key;
  }
  record.link = RunConfig::Link{50, 10};
  record.layers = LayerRecord{"measured", "real work", 10, 20, 3};
  EXPECT_EQ(to_json(record)["link"], (json{{"a_us", 50.0}, {"gbps", 10.0}}));
  EXPECT_EQ(to_json(record)["layers"]["passes"], 3);
}

TEST(CalibrationRecord, TextShowsBothFitsTheChoiceAndItsReason) {
  EXPECT_THAT(calibration_text(sample()), HasSubstr("all_reduce  back_to_back       1.0 MiB"));
  EXPECT_THAT(calibration_text(sample()), Not(HasSubstr("largest error")));
  const std::string text = calibration_text(sample()) + fits_text(sample());
  for (const char* words :
       {"small, 4 ranks; link: reports 5 Gbit/s", "all_reduce  back_to_back", "largest error",
        "Segments", "8.0 KiB", "all_reduce back_to_back: segments (the line is off by up to",
        "Warning: all_reduce back_to_back: faster than the link", "copy"}) {
    EXPECT_THAT(text, HasSubstr(words));
  }
  EXPECT_THAT(text, HasSubstr("2.0 %")) << "the typical interval";
}

TEST(CalibrationRecord, TextWithoutMeasurementsIsStillOne) {
  CalibrationRecord record;
  record.name = "nothing";
  EXPECT_THAT(calibration_text(record), HasSubstr("speed unknown"));
  EXPECT_THAT(fits_text(record), Not(HasSubstr("Segments")));
}

TEST(CalibrationRecord, TheVerdictSaysUsableOrWhatToDo) {
  CalibrationRecord record = sample();
  record.complete = true;
  EXPECT_THAT(calibration_text(record), Not(HasSubstr("a note")));
  EXPECT_THAT(calibration_verdict(record), HasSubstr("check --interface"));
  record.calibrations[0].faster_than_link = false;
  record.gradients = record.largest = 1 << 20;
  EXPECT_EQ(calibration_verdict(record), "usable");
  record.gradients = 1 << 30;
  EXPECT_THAT(calibration_verdict(record), HasSubstr("up to 1.0 MiB of 1.0 GiB: raise --largest"));
  record.largest = 1 << 30;
  EXPECT_THAT(calibration_verdict(record), HasSubstr("raise --budget"));
  EXPECT_EQ(back_to_back_noise(record), 0);
  for (CalibrationPoint& point : record.calibrations[0].points) point.high_ns *= 2;
  EXPECT_NEAR(back_to_back_noise(record), 0.53, 1e-9);
  EXPECT_THAT(calibration_verdict(record), HasSubstr("quiet hosts"));
  for (Calibration& calibration : record.calibrations) calibration.collective = "all_gather";
  EXPECT_THAT(calibration_verdict(record), HasSubstr("not usable for plans"));
  record.calibrations.clear();
  EXPECT_THAT(calibration_verdict(record), HasSubstr("not usable"));
}

TEST(CalibrationRecord, LiesBesideTheProfile) {
  EXPECT_EQ(record_file("out/profile.json"), "out/profile.calibration.json");
  EXPECT_EQ(record_file("p"), "p.calibration.json");
}

}  // namespace
}  // namespace mergewise
