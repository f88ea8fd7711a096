package gofka.compat;

import java.io.PrintStream;
import java.util.Arrays;

/** The Java client in the benchmarks. It prints READY when it is warm, and then lines of JSON. */
public final class Bench {
    private static final PrintStream OUT = System.out;

    private Bench() {}

    public static void main(String[] args) throws Exception {
        System.setOut(System.err);
        Thread.setDefaultUncaughtExceptionHandler((thread, cause) -> fail(cause));
        Args a = Args.parse(Arrays.copyOfRange(args, 1, args.length));
        Cluster cluster = new Cluster(a.get("bootstrap"), a.get("topic"));
        if (!args[0].equals("transactions")) {
            throw new IllegalArgumentException("no command " + args[0]);
        }
        BenchTransactions.measure(cluster, a);
        System.exit(0);
    }

    /** What is measured begins with an empty heap. */
    static void ready() {
        System.gc();
        OUT.println("READY");
    }

    static void fail(Throwable cause) {
        cause.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void printCount(long count) {
        OUT.println("{\"count\":" + count + "}");
    }
}
