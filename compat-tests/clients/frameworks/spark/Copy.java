package gofka.compat;

import org.apache.spark.sql.SparkSession;

/**
 * Copies the topic "in" to "out" at least once, and continues from the last checkpoint.
 *
 * <p>Arguments: BOOTSTRAP STATE_DIRECTORY
 */
public class Copy {
    public static void main(String[] args) throws Exception {
        SparkSession spark = SparkSession.builder()
                .master("local[2]")
                .config("spark.ui.enabled", "false")
                .config("spark.driver.host", "127.0.0.1")
                .config("spark.log.level", "WARN")
                .getOrCreate();

        spark.readStream()
                .format("kafka")
                .option("kafka.bootstrap.servers", args[0])
                .option("subscribe", "in")
                .option("startingOffsets", "earliest")
                .load()
                .select("key", "value")
                .writeStream()
                .format("kafka")
                .option("kafka.bootstrap.servers", args[0])
                .option("topic", "out")
                .option("checkpointLocation", args[1])
                .start()
                .awaitTermination();
    }
}
