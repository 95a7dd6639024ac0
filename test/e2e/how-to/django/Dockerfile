FROM django:4
ENV DJANGO_SETTINGS_MODULE=shop.settings PYTHONUNBUFFERED=1
WORKDIR /app
COPY . .
CMD ["gunicorn", "--bind", ":8000", "shop.wsgi"]
