// The tests of pgjdbc; see run.py.

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Scanner;
import java.util.concurrent.FutureTask;
import org.postgresql.PGConnection;
import org.postgresql.util.PSQLException;

public class Jdbc {
  static final String URL =
      "jdbc:postgresql://%s:%s/%s?user=%s".formatted(env("PGHOST"), env("PGPORT"), env("PGDATABASE"), env("PGUSER"));
  static Connection db, other;
  static boolean failed;

  interface Work {
    void run() throws Exception;
  }

  public static void main(String[] arguments) {
    test("1 values", Jdbc::values);
    test("2 generated keys", Jdbc::generatedKeys);
    test("3 commit", Jdbc::commit);
    test("4 savepoint", Jdbc::savepoint);
    test("5 misspelled column", Jdbc::misspelledColumn);
    test("6 increments", Jdbc::increments);
    test("7 cancel", Jdbc::cancel);
    test("8 added column", Jdbc::addedColumn);
    test("9 restart", Jdbc::restart);
    System.exit(failed ? 1 : 0);
  }

  static String env(String name) {
    return System.getenv(name);
  }

  static void test(String name, Work work) {
    try (var first = DriverManager.getConnection(URL); var second = DriverManager.getConnection(URL)) {
      db = first;
      other = second;
      work.run();
      System.out.println("ok " + name);
    } catch (Exception | AssertionError error) {
      failed = true;
      System.out.println("FAILED " + name);
      error.printStackTrace(System.out);
    }
  }

  static void expect(Object found, Object expected) {
    if (!Objects.equals(found, expected)) throw new AssertionError("expected " + expected + ", found " + found);
  }

  static PSQLException fails(String state, Work work) throws Exception {
    try {
      work.run();
    } catch (PSQLException error) {
      if (!error.getSQLState().startsWith(state)) throw error;
      return error;
    }
    throw new AssertionError("expected the error " + state);
  }

  /** Returns the values of all rows in one list. */
  static List<Object> cells(ResultSet rows) throws SQLException {
    var cells = new ArrayList<>();
    while (rows.next()) {
      for (int i = 1; i <= rows.getMetaData().getColumnCount(); i++) cells.add(rows.getObject(i));
    }
    return cells;
  }

  static List<Object> run(Connection connection, String sql, Object... values) throws SQLException {
    try (var statement = connection.prepareStatement(sql)) {
      for (int i = 0; i < values.length; i++) statement.setObject(i + 1, values[i]);
      return statement.execute() ? cells(statement.getResultSet()) : List.of();
    }
  }

  static FutureTask<Void> background(Work work) {
    var task = new FutureTask<Void>(() -> {
      work.run();
      return null;
    });
    new Thread(task).start();
    return task;
  }

  static void values() throws Exception {
    expect(run(db, "SELECT 1"), List.of(1));
    for (var format : List.of("&binaryTransfer=false", "&prepareThreshold=-1")) {
      try (var connection = DriverManager.getConnection(URL + format)) {
        for (var line : Files.readAllLines(Path.of("values.txt"))) {
          var parts = line.split("\\|");
          var value = run(connection, "SELECT ?::text::" + parts[0], parts[1]).get(0);
          expect(run(connection, "SELECT ?::" + parts[0] + "::text", value), List.of(parts[1]));
        }
      }
    }
  }

  static void generatedKeys() throws Exception {
    var sql = "INSERT INTO keys (name) VALUES ('c'), ('a'), ('b')";
    var insert = db.prepareStatement(sql, java.sql.Statement.RETURN_GENERATED_KEYS);
    expect(insert.executeUpdate(), 3);
    var rows = cells(insert.getGeneratedKeys());
    expect(rows, List.of(1, "c", 2, "a", 3, "b"));
    expect(run(db, "SELECT id, name FROM keys ORDER BY id"), rows);
  }

  static void commit() throws Exception {
    db.setAutoCommit(false);
    run(db, "INSERT INTO commits VALUES (?)", 1);
    expect(run(other, "SELECT n FROM commits"), List.of());
    db.commit();
    expect(run(other, "SELECT n FROM commits"), List.of(1));
  }

  static void savepoint() throws Exception {
    var insert = "INSERT INTO uniques VALUES (?)";
    db.setAutoCommit(false);
    run(db, insert, 1);
    var savepoint = db.setSavepoint();
    run(db, insert, 2);
    fails("23505", () -> run(db, insert, 1));
    db.rollback(savepoint);
    run(db, insert, 3);
    db.commit();
    expect(run(other, "SELECT n FROM uniques ORDER BY n"), List.of(1, 3));
  }

  static void misspelledColumn() throws Exception {
    var error = fails("42703", () -> run(db, "SELECT '\u00e9', nmae FROM keys WHERE id = ?", 1));
    expect(error.getServerErrorMessage().getPosition(), 13);
    expect(run(db, "SELECT 1"), List.of(1));
  }

  static void increment(Connection connection) throws SQLException {
    connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
    connection.setAutoCommit(false);
    for (int done = 0; done < 50; ) {
      try {
        int n = (Integer) run(connection, "SELECT n FROM counter WHERE id = 1").get(0);
        run(connection, "UPDATE counter SET n = ? WHERE id = 1", n + 1);
        connection.commit();
        done++;
      } catch (SQLException error) {
        connection.rollback();
        if (!"40001".equals(error.getSQLState())) throw error;
      }
    }
  }

  static void increments() throws Exception {
    var rival = background(() -> increment(other));
    increment(db);
    rival.get();
    expect(run(db, "SELECT n FROM counter"), List.of(100));
  }

  static void cancel() throws Exception {
    var driver = db.unwrap(PGConnection.class);
    var query = background(() -> fails("57014", () -> run(db, "SELECT pg_sleep(3600)")));
    // A request that comes before the query has no effect.
    while (!query.isDone()) driver.cancelQuery();
    query.get();
    expect(run(db, "SELECT 1"), List.of(1));

    var endless = "SELECT a FROM generate_series(1, 100000) a, generate_series(1, 100000) b";
    var copy = driver.getCopyAPI().copyOut("COPY (" + endless + ") TO STDOUT");
    expect(copy.readFromCopy() != null, true);
    driver.cancelQuery();
    fails("57014", () -> {
      while (copy.readFromCopy() != null) {}
    });
    expect(run(db, "SELECT 1"), List.of(1));
  }

  static void addedColumn() throws Exception {
    var select = "SELECT * FROM growing WHERE a = ?";
    // The driver prepares a statement at its fifth run.
    for (int i = 0; i < 7; i++) expect(run(db, select, 1), List.of(1));
    run(other, "ALTER TABLE growing ADD COLUMN b integer DEFAULT 2");
    expect(run(db, select, 1), List.of(1, 2));
  }

  // The driver's own pool is deprecated, but needs no other library.
  @SuppressWarnings("deprecation")
  static void restart() throws Exception {
    var pool = new org.postgresql.ds.PGPoolingDataSource();
    pool.setUrl(URL);
    pool.setDataSourceName("pool");
    try (var connection = pool.getConnection()) {
      run(connection, "INSERT INTO survivors VALUES (1)");
    }
    System.out.println("restart");
    expect(new Scanner(System.in).nextLine(), "ready");
    try (var connection = pool.getConnection()) {
      fails("08", () -> run(connection, "SELECT 1"));
    }
    try (var connection = pool.getConnection()) {
      run(connection, "INSERT INTO survivors VALUES (2)");
      expect(run(connection, "SELECT n FROM survivors ORDER BY n"), List.of(1, 2));
    }
    pool.close();
  }
}
