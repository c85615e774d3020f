import java.io.File;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.io.IntWritable;
import org.apache.hadoop.io.Text;
import org.apache.hadoop.mapreduce.Job;
import org.apache.hadoop.mapreduce.lib.input.FileInputFormat;
import org.apache.hadoop.mapreduce.lib.map.TokenCounterMapper;
import org.apache.hadoop.mapreduce.lib.output.FileOutputFormat;
import org.apache.hadoop.mapreduce.lib.reduce.IntSumReducer;

/** Counts the words of four files. Each map waits until args[0]/CONTAINER_ID or args[0]/all exists. */
public class GatedCount extends TokenCounterMapper {
  @Override
  protected void setup(Context context) throws InterruptedException {
    var gate = new File(context.getConfiguration().get("gates"), System.getenv("CONTAINER_ID"));
    while (!gate.exists() && !new File(gate.getParent(), "all").exists()) {
      context.progress();
      Thread.sleep(500);
    }
  }

  public static void main(String[] args) throws Exception {
    var job = Job.getInstance();
    var files = new Path("/").getFileSystem(job.getConfiguration());
    for (int i = 0; i < 4; i++) {
      try (var file = files.create(new Path("/in/" + i))) {
        file.writeBytes("word\n".repeat(1000));
      }
    }
    job.getConfiguration().set("gates", args[0]);
    job.setJarByClass(GatedCount.class);
    job.setSpeculativeExecution(false);
    job.setMapperClass(GatedCount.class);
    job.setReducerClass(IntSumReducer.class);
    job.setOutputKeyClass(Text.class);
    job.setOutputValueClass(IntWritable.class);
    FileInputFormat.addInputPath(job, new Path("/in"));
    FileOutputFormat.setOutputPath(job, new Path("/out"));
    if (!job.waitForCompletion(true)) {
      System.exit(1);
    }
    files.open(new Path("/out/part-r-00000")).transferTo(System.out);
  }
}
