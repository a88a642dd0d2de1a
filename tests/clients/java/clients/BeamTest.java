package clients;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.cloud.Timestamp;
import com.google.cloud.spanner.DatabaseClient;
import com.google.cloud.spanner.Mutation;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentSkipListSet;
import org.apache.beam.sdk.Pipeline;
import org.apache.beam.sdk.PipelineResult;
import org.apache.beam.sdk.extensions.gcp.auth.NoopCredentialFactory;
import org.apache.beam.sdk.extensions.gcp.options.GcpOptions;
import org.apache.beam.sdk.io.gcp.spanner.SpannerConfig;
import org.apache.beam.sdk.io.gcp.spanner.SpannerIO;
import org.apache.beam.sdk.io.gcp.spanner.changestreams.model.DataChangeRecord;
import org.apache.beam.sdk.io.gcp.spanner.changestreams.model.Mod;
import org.apache.beam.sdk.options.PipelineOptionsFactory;
import org.apache.beam.sdk.options.ValueProvider.StaticValueProvider;
import org.apache.beam.sdk.transforms.DoFn;
import org.apache.beam.sdk.transforms.ParDo;
import org.junit.jupiter.api.Test;

class BeamTest {
  /** The direct runner copies each step, so the result is static. */
  private static final Set<String> CHANGES = new ConcurrentSkipListSet<>();

  static class Collect extends DoFn<DataChangeRecord, Void> {
    private static final long serialVersionUID = 1;

    @ProcessElement
    public void process(@Element DataChangeRecord record) {
      for (Mod mod : record.getMods()) {
        CHANGES.add(line(record.getCommitTimestamp(), record.getModType().name(), mod.getKeysJson(), mod.getNewValuesJson()));
      }
    }
  }

  private static String line(Timestamp at, String kind, String key, String values) {
    return String.join(" ", at.toString(), kind, key, values);
  }

  @Test
  void readsEachChangeOfAStreamUnderFaults() throws Exception {
    try (Emulator server = new Emulator("--faults=beam-faults.toml")) {
      DatabaseClient client = server.create(ClientTest.COUNTERS, "CREATE CHANGE STREAM changes FOR counters");
      Set<String> expected = new TreeSet<>();
      TreeSet<Timestamp> commits = new TreeSet<>();
      for (int n = 0; n < 30; n++) {
        Mutation write = Mutation.newInsertOrUpdateBuilder("counters").set("id").to(n % 10).set("n").to(n).build();
        commits.add(client.write(List.of(write)));
        String kind = n < 10 ? "INSERT" : "UPDATE";
        expected.add(line(commits.last(), kind, "{\"id\":\"" + n % 10 + "\"}", "{\"n\":\"" + n + "\"}"));
      }
      read(server, commits.first(), commits.last());
      assertEquals(expected, CHANGES);
      server.expectFaults();
    }
  }

  private static void read(Emulator server, Timestamp first, Timestamp last) {
    GcpOptions options = PipelineOptionsFactory.as(GcpOptions.class);
    options.setProject("p");
    options.setCredentialFactoryClass(NoopCredentialFactory.class);
    SpannerConfig shop = SpannerConfig.create()
        .withProjectId("p")
        .withInstanceId("i")
        .withDatabaseId("shop")
        .withEmulatorHost(StaticValueProvider.of(server.address));
    Pipeline pipeline = Pipeline.create(options);
    pipeline
        .apply(SpannerIO.readChangeStream()
            .withSpannerConfig(shop)
            .withChangeStreamName("changes")
            .withInclusiveStartAt(first)
            .withInclusiveEndAt(last))
        .apply(ParDo.of(new Collect()));
    assertEquals(PipelineResult.State.DONE, pipeline.run().waitUntilFinish());
  }
}
