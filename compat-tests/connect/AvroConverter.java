package gofka.compat;

import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Map;
import org.apache.avro.generic.GenericContainer;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.storage.Converter;

/**
 * Converts structs to and from Avro in Confluent's wire format.
 *
 * <p>Confluent's converter is not on Maven Central, and Apicurio's needs another REST API. This
 * class joins Apicurio's mapping of the types with Confluent's registry client, which Apache Flink
 * ships.
 */
public final class AvroConverter implements Converter {
    private static final int CACHED_SCHEMAS = 100;
    private static final byte MAGIC = 0;
    private static final int HEADER_BYTES = 5;

    private final AvroData mapping = new AvroData(CACHED_SCHEMAS);
    private CachedSchemaRegistryClient registry;
    private String subjectSuffix;

    @Override
    public void configure(Map<String, ?> settings, boolean isKey) {
        var url = (String) settings.get("schema.registry.url");
        registry = new CachedSchemaRegistryClient(url, CACHED_SCHEMAS);
        subjectSuffix = isKey ? "-key" : "-value";
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        if (value == null) {
            return null;
        }
        var record = (GenericContainer) mapping.fromConnectData(schema, value);
        try {
            var avro = new AvroSchema(record.getSchema().toString());
            int id = registry.register(topic + subjectSuffix, avro);
            var bytes = new ByteArrayOutputStream();
            bytes.write(ByteBuffer.allocate(HEADER_BYTES).put(MAGIC).putInt(id).array());
            var encoder = EncoderFactory.get().directBinaryEncoder(bytes, null);
            new GenericDatumWriter<>(record.getSchema()).write(record, encoder);
            return bytes.toByteArray();
        } catch (IOException | RestClientException cause) {
            throw new DataException("cannot encode a record of " + topic, cause);
        }
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] bytes) {
        if (bytes == null) {
            return SchemaAndValue.NULL;
        }
        var header = ByteBuffer.wrap(bytes);
        if (header.get() != MAGIC) {
            throw new DataException("a record of " + topic + " has no schema id");
        }
        try {
            var text = registry.getSchemaById(header.getInt()).canonicalString();
            var avro = new org.apache.avro.Schema.Parser().parse(text);
            var decoder =
                    DecoderFactory.get().binaryDecoder(bytes, HEADER_BYTES, header.remaining(), null);
            return mapping.toConnectData(avro, new GenericDatumReader<>(avro).read(null, decoder));
        } catch (IOException | RestClientException cause) {
            throw new DataException("cannot decode a record of " + topic, cause);
        }
    }
}
