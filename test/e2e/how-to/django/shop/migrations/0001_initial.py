from django.db import migrations, models


class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel(
            "Product",
            [
                ("id", models.BigAutoField("ID", primary_key=True, auto_created=True, serialize=False)),
                ("photo", models.FileField()),
                ("size", models.IntegerField(null=True)),
            ],
        )
    ]
